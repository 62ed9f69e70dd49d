#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Reboots three guests with `netctl exec all --rolling --reboot` while 200 connections are checked. The
# command restarts netd, as an upgrade of netssi does.
CLUSTER=$TEST_TOP/tests/vm/cluster
BEARER=eth0
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_form
on n1 netctl set lease_ms 10000 # emulated guests are slow while another one boots
expose
boots() { get "$1" nodes '.[].incarnation[:12]'; }
boots n1 >"$TMP/boots"

step "a command has its own scope"
assert_match "$(on n1 ssi-rsh -n n2 cat /proc/self/cgroup /proc/self/oom_score_adj)" $'/run-[^/]*scope\n0$'

on client sh -c 'cat >/usr/local/bin/count-client && chmod +x /usr/local/bin/count-client' <"$TEST_O/bin/count-client"
redis n2
wait_for "an answer" 20 answers
at_exit 'cat "$TMP/count.err"'
count_begin -c 200 -i 1000 -s 30000

# QEMU exits when its guest reboots.
is_off() { cluster status | has "^$1 off"; }
went_down() { is_off "$1" || { ! has 'stopped at\|nothing was changed' "$TMP/out" || fail "$(cat "$TMP/out")"; return 1; }; }

step "the rolling reboot"
: >"$TMP/out"
on n1 netctl exec all --rolling --reboot -- sh -c 'systemctl restart netd && echo restarted' </dev/null >"$TMP/out" 2>&1 &
at_exit 'cat "$TMP/out"'
for node in n2 n3 n1; do
	wait_for "$node reboots" 60 went_down $node
	cluster start $node
done
wait_for "a healthy cluster" 60 on n2 netctl status --check
count_end
assert_eq "$(grep -c ': restarted$' "$TMP/out")" 3 "commands that survived the restart of netd"
boots n2 | lacks -Ff "$TMP/boots" || fail "a node has not rebooted"
