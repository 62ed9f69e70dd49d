#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# On nodes with systemd, a remote command has its own scope. It therefore survives a restart of netd, as during an
# upgrade of netssi with `netctl exec --rolling`. tests/vm/operation/rolling.sh adds real reboots.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/systemd.sh"
tmpdir
systemd_up 3
cluster_vip
long_lease

step "a command has its own scope"
assert_match "$(on n1 ssi-rsh -n n2 cat /proc/self/cgroup /proc/self/oom_score_adj)" $'/run-[^/]*scope\n0$'

step "a rolling operation whose command restarts netd"
redis n2
wait_for "an answer" 20 answers
count_begin -c 20 -i 100 -s 30000
on n1 netctl exec all --rolling -- sh -c 'systemctl restart netd && echo restarted' </dev/null | tee "$TMP/out"
count_end
assert_eq "$(grep -c ': restarted$' "$TMP/out")" 3 "commands that survived the restart of netd"
