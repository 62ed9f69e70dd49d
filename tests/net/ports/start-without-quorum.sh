#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Start an application while the cluster has no quorum, so that ssi-run times out and the claim of the name
# is committed afterwards. Verify that the abandoned name is released.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
LEASE_MS=10000 cluster_form # the leader must accept the claim before it misses the other nodes
tmpdir

leader=$(get n1 status '.[0].leader')
others=$(printf '%s\n' n1 n2 n3 | grep -vx "$leader")
loaded() { cluster log "$leader" | has 'data path loaded'; }
wait_for "the data path, which would delay the claim" 20 loaded

step "netd is stopped on the other nodes, and a program starts on $leader"
for n in $others; do
	on "$n" pkill -STOP -x netd
done
rc=0
on "$leader" ssi-run --detach --name late sleep 1000 >"$TMP/out" 2>"$TMP/err" || rc=$?
cat "$TMP/err"
assert_eq $rc 125 "status of ssi-run"
assert_match "$(cat "$TMP/err")" 'outcome is unknown'

step "netd resumes on the other nodes, and nothing runs"
for n in $others; do
	on "$n" pkill -CONT -x netd
done
wait_get "$leader" status '.[0].quorum' true 20
# The log orders this write after the abandoned claim.
despite 'quorum|leader|outcome is unknown' on "$leader" netctl set lease_ms 11000
wait_get "$leader" apps length 0 20
assert process_is_gone "$leader" -x sleep

step "the abandoned name can be used again"
on "$leader" ssi-run --detach --name late sleep 1000
wait_get n2 apps length 1
