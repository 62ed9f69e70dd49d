#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a node with a running application leaves the cluster only with --force, and that the
# application never runs twice.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

step "a node that is reinstalled without a reboot is not taken for its former self"
long_lease
on n3 netctl leave
cluster netd n3 stop
on n3 rm /run/netssi/generation
cluster netd n3 start
on n1 netctl token | on n3 netctl join 10.77.0.1 --token-file -
wait_get n3 status '.[0].state' up
assert_empty get n1 history '.[] | select(.event == "dead")'
wait_get n1 status '.[0].voters' 3

on n1 netctl service add redis-server --node n1 --nodes n1,n3 -- redis-server --protected-mode no --save ''
wait_for "the owner" 10 owner_is n1 n1

step "leave is refused while an application runs on the node"
assert_fails 1 on n1 netctl leave 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'redis-server is running on this node; .*--force'
wait_for "the port to stay" 5 owner_is n2 n1

step "leave --force terminates the application, and the service fails over"
on n1 netctl leave --force
assert_fails 1 on n1 pgrep --runstates D,R,S redis-server
wait_get n2 apps '.[0].node' n3 20
wait_for "an answer" 10 answers

step "a node that has permanently lost its peers can leave with --force"
last=n2 leader=$(get n2 status '.[0].leader')
[ "$leader" != n2 ] || last=n3
cluster kill "$leader"
on $last netctl leave --force
assert_fails 4 on $last netctl nodes 2>/dev/null

step "the last node needs --force to leave, because that destroys the cluster"
on n1 netctl init
on n1 netctl vip add $VIP/24
assert_fails 1 on n1 netctl leave 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'leaving would destroy the cluster with its VIPs and settings; .*--force'
wait_get n1 vips '.[0].addr' $VIP
on n1 netctl leave --force
assert_fails 4 on n1 netctl nodes 2>/dev/null
