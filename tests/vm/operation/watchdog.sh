#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# Verifies fencing under systemd, and that the watchdog fires for a hung node but not for one without a lease.
export CLUSTER=${TEST_TOP:?}/tests/vm/cluster
. "$TEST_TOP/tests/net/lib.sh"
cluster_up 2
cluster_form 2
long_lease
problems() { get n2 status '[.[0].problems[].problem | select(test("watchdog"))] | join(" ")'; }
reports() { problems | has "$1"; }
armed() { [ "$(on n2 cat /sys/class/watchdog/watchdog0/{state,timeout} | xargs)" = "$1" ]; }
frozen() { on n2 grep -q "frozen $1" /sys/fs/cgroup/ssi.slice/cgroup.events; }
fired() { on n2 dmesg | has 'softdog: Triggered'; }

step "a missing device is reported"
on n2 sh -c 'echo "watchdog = /dev/watchdog0" >>/etc/netssi/netd.conf; systemctl restart netd'
wait_for "the problem" 20 reports 'No such file'
on n2 modprobe softdog soft_noboot=1
wait_for "a timeout of half a lease" 20 armed 'active 5'
assert_empty problems
on n2 ssi-run --detach sleep 1000
guard=$(on n2 pgrep -x ssi-fence)
assert_match "$(on n2 cat "/proc/$guard/cgroup")" 'fence.*\.scope'

step "without a quorum, the application is frozen and the machine is not reset"
cluster stop n1
wait_for "the freeze" 20 frozen 1
sleep 8 # Allow time for a wrong reset.
cluster cont n1
wait_for "the thaw" 30 frozen 0
assert_fails 1 fired
assert_eq "$(get n1 'apps sleep' '.[0].state')" running

step "the watchdog fires when nothing can freeze the applications"
on n2 kill -STOP "$guard"
wait_for "the watchdog" 10 fired
on n2 kill -CONT "$guard"

step "at shutdown, netd stops after the applications"
on n2 systemctl show -p After ssi.slice | has netd.service

step "a node that has left disarms the watchdog"
on n2 netctl leave --force
wait_for "the disarming" 20 armed 'inactive 5'
