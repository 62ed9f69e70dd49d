#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# nodes: 2
# Tests migration between nodes with different CPU features. Migration to a node that lacks features of the
# start node is refused with a list of those features, and the application keeps running. An application
# started on the node with fewer features migrates in both directions.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster kill n2
LACKS=avx2,rdseed cluster start n2
flags() { on "$1" sed -n 's/^flags.*: //p' /proc/cpuinfo | sed 1q; }
assert_match " $(flags n1) " ' avx2 '
assert_match " $(flags n1) " ' rdseed '
flags n2 | lacks -w -e avx2 -e rdseed
cluster_vip 2
tmpdir

step "an application started on n1, which has more CPU features, cannot migrate"
redis n1
wait_for "an answer" 20 answers
cli set kept one
pid=$(get n1 apps '.[0].pid')
for dry in --dry-run ''; do
	assert_fails 1 on n1 netctl migrate redis-server n2 $dry >"$TMP/said" 2>&1
	has 'n2: the target.s CPU lacks features that the application may use: .*avx2.*rdseed' <"$TMP/said" || fail "$(cat "$TMP/said")"
	has 'start it on the target node' <"$TMP/said" || fail "$(cat "$TMP/said")"
done
assert_eq "$(get n2 apps '.[0] | "\(.node) \(.state) \(.pid)"')" "n1 running $pid"
assert_eq "$(cli get kept)" one
on n1 netctl signal redis-server KILL
wait_get n2 apps length 0 20

step "an application started on n2, which has fewer CPU features, migrates both ways"
redis n2
wait_for "an answer" 20 answers
cli set kept two
on n1 netctl migrate redis-server n1
assert_eq "$(cli get kept)" two
on n1 netctl migrate redis-server n2
assert_eq "$(cli get kept)" two
wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n2 running"
