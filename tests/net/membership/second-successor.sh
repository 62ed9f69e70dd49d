#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# A suspended instance continues although its service was assigned to a second node, which was unreachable too.
NODES=5 LEASE_MS=6000
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form

is_assigned() { { cluster log n1; cluster log n2; cluster log n3; } | has 'service db is assigned to n5'; }
on n1 netctl service add db --node n4 --nodes n4,n5 -- sleep 1d
pid=$(get n1 'apps db' '.[0].pid')

step "the second node fails just before the first is declared dead"
cluster cut n4
lease_left() { [ "$(get n4 status '.[0].lease_left_ms')" -lt 500 ]; }
wait_for "the end of the lease" 10 lease_left
cluster cut n5
wait_for "the assignment" 20 is_assigned
wait_get n1 nodes '.[] | select(.node == "n5").state' dead 30

step "the first node returns"
cluster heal n4
wait_get n1 services '.[0].state' running 30
assert_eq "$(get n1 'apps db' '.[0] | "\(.node) \(.pid)"')" "n4 $pid"
assert_eq "$(get n1 'history db' 'map(select(.event == "lost" or .event == "failover")) | length')" 0
