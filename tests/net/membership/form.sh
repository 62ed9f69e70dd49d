#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that nodes form a cluster, that membership survives netd restarts and reboots, and that changes
# require a quorum.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up

step "before init, netctl fails and suggests init or join"
assert_fails 4 on n1 netctl status 2>/dev/null
assert_match "$(on n1 netctl nodes 2>&1 || :)" 'netctl (init|join)' "the remedy"

step "form a cluster with init, token and join"
cluster_form
assert_eq "$(get n3 nodes '[.[].node] | sort | join(" ")')" "n1 n2 n3"
assert_eq "$(get n2 nodes '[.[] | select(.node == "n1")][0].addr')" 10.77.0.1
on n2 netctl status
on n3 netctl

step "init and join are idempotent"
assert_match "$(on n1 netctl init)" unchanged
on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file -

step "only root can read the cluster key"
assert_eq "$(on n2 stat -c %a /etc/netssi/key)" 600

step "a node keeps its incarnation when netd is killed and restarted"
on n1 netctl set lease_ms 10000
wait_get n2 nodes '.[] | select(.node == "n2").lease_left_ms > 5000' true
incarnation=$(get n1 nodes '.[] | select(.node == "n2").incarnation')
cluster netd n2 kill
cluster netd n2 start
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3
assert_eq "$(get n1 nodes '.[] | select(.node == "n2").incarnation')" "$incarnation" "incarnation of n2"
assert_eq "$(get n1 nodes '.[] | select(.node == "n2").state')" up

full || exit 0
step "a rebooted node rejoins with a new incarnation"
on n1 netctl set lease_ms 2000
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3").state' dead
cluster start n3
wait_get n1 nodes '.[] | select(.node == "n3").state' up 20
[ "$(get n1 nodes '.[] | select(.node == "n3").incarnation')" != "$incarnation" ] || fail "same incarnation"

step "the cluster recovers from a power failure of all nodes"
for n in n1 n2 n3; do cluster kill $n; done
for n in n1 n2 n3; do cluster start $n; done
for n in n1 n2 n3; do
	wait_get $n nodes '[.[] | select(.state == "up")] | length' 3 30
done

step "one node out of three has no quorum"
cluster kill n2
cluster kill n3
no_quorum() { local rc=0; on n1 netctl vip add $VIP/24 >/dev/null 2>&1 || rc=$?; [ $rc = 3 ]; }
wait_for "exit status 3" 10 no_quorum
