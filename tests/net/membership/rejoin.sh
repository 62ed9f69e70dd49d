#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that nothing of an ended incarnation returns when a node that was declared dead rejoins.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 3000
on n1 netctl set suspend_ms 0

n3() { get n1 nodes ".[] | select(.node == \"n3\").$1"; }
n3_is() { [ "$(n3 state)" = "$1" ]; }
die_and_rejoin()
{
	cluster cut n3
	wait_for "n3 is declared dead" 30 n3_is dead
	cluster heal n3
	wait_for "n3 is up" 30 n3_is up
	wait_for "n3 has rejoined" 30 on n3 netctl set notice_ms "$1"
}

step "a terminated application whose supervisor hangs does not take its port from the replacement"
on n3 ssi-run --detach --name old count-server 7000
wait_get n1 'ports :7000' '.[0].node' n3
on n3 pkill -STOP -x ssi-run
die_and_rejoin 2000
assert_eq "$(get n3 'ports' 'map(select(.app == "old")) | length')" 0 "the ports of the terminated application"
on n3 pkill -CONT -x ssi-run

step "a supervisor that waits for its frozen application still terminates it"
on n1 ssi-run --detach --name busy sleep 1000
on n1 netctl migrate busy n3
on n3 sh -c 'echo 1 >/sys/fs/cgroup/ssi.slice/cgroup.freeze'
on n3 netctl migrate busy n1 &
wait_for "the request" 10 grep -q ': migrate .*, by ' "$NETDIR/log/n3/netd.log"
cluster netd n3 kill
wait $! || :
wait_for "n3 is declared dead" 30 n3_is dead
cluster netd n3 start
wait_for "n3 has rejoined" 10 on n3 netctl set notice_ms 2500
SLACK=1 wait_for "the supervisor exits without waiting for its timeouts" 7 on n3 test ! -e /run/netssi/apps/busy

step "a node with a full /run keeps its new incarnation when netd restarts"
# shellcheck disable=SC2016
on n3 sh -c 'mount -o remount,size=$(($(df --output=used -k /run | tail -n 1) + 64))k /run; ! cat /dev/zero >/run/fill'
die_and_rejoin 3000
on n3 mount -o remount,size=50% /run
incarnation=$(n3 incarnation)
restart_netd n3
wait_for "n3 is live" 30 on n3 netctl set notice_ms 4000
assert_eq "$(n3 incarnation)" "$incarnation"
