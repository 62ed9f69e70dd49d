#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Run `netctl recover` on both sides of a partition, which creates two clusters with the same ancestor and
# generation number. Verify that after the partition heals, they detect and report each other and do not
# merge.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

problems() { get "$1" status '[.[0].problems[] | .problem + "; " + .remedy] | join("\n")'; }
tells() { problems "$1" | has 'rebuilt on both sides.*other cluster is at 10.77.0.'"$2"':.*leave --force.*netctl join'; }

step "n3 is off, n1 and n2 are partitioned, and both are recovered"
cluster kill n3
cluster cut n1
cluster cut n2
for n in n1 n2; do
	wait_get $n status '.[0].quorum' false 20
	# recover fails until the node has given up on the old leader.
	despite 'still has a quorum' on $n netctl recover --force
done
for n in n1 n2; do
	wait_get $n status '.[0].quorum' true 30
	assert_eq "$(get $n status '.[0].generation')" 1 "generation of $n"
	wait_get $n nodes '[.[] | select(.state == "up") | .node] | join(" ")' $n 20
done

step "after the partition heals, each cluster reports the other's address and a remedy"
cluster heal n1
cluster heal n2
wait_for "n1 reports the cluster of n2" 30 tells n1 2
wait_for "n2 reports the cluster of n1" 30 tells n2 1
problems n1
assert_fails 1 on n1 netctl status --check >/dev/null
for n in n1 n2; do
	assert_eq "$(get $n nodes '[.[] | select(.state == "up") | .node] | join(" ")')" $n "nodes that are up on $n"
done

step "one cluster is dissolved, and its node joins the other"
on n2 netctl leave --force
on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file -
wait_get n1 nodes '[.[] | select(.state == "up") | .node] | join(" ")' "n1 n2" 20
assert_eq "$(get n2 status '.[0].generation')" 1 "generation of n2"

step "n3, which belongs to neither cluster, returns and rejoins"
cluster start n3
wait_get n1 nodes '[.[] | select(.state == "up") | .node] | join(" ")' "n1 n2 n3" 40
wait_get n3 status '.[0].generation' 1 20
