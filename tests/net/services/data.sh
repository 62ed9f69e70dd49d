#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A service with --data starts only on the node that has its directory, and waits for that node or a revert.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up
cluster_vip
long_lease

mount_disk n3
add() { on "$1" netctl service add db --data $D --health tcp:6379 "${@:2}" -- \
	redis-server --protected-mode no --appendonly yes --appendfsync always --dir $D; }

step "the first start uses the directory of the node on which the service is added"
for node in n1 n2; do on $node mkdir $D; done
add n2 | has -x 'db is running on n2'
add n1 | has '^unchanged'
on n1 rmdir $D
wait_for "Redis answers" 5 answers
cli set key first

step "after a migration, the service starts where its data is"
on n1 netctl migrate db n3
cli set key second
on n1 netctl service stop db
on n2 netctl service start db | has -x 'db is running on n3'
assert_fails 1 add n2 --nodes n1,n2

step "the service waits for that node, and says so"
on n1 netctl set lease_ms 2000
cluster kill n3
wait_get n1 services '.[0].reason' 'is waiting: its data is on node n3, which is not up' 20
assert_eq "$(get n1 apps length)" 0
power_on n3
wait_for "Redis answers" 20 answers
assert_eq "$(cli get key)" second

step "after a revert, the waiting service starts on the old copy"
cluster kill n3
wait_get n1 services '.[0].reason' 'is waiting: its data is on node n3, which is not up' 20
on n1 netctl data revert db | has 'has returned to the copy on n2'
wait_for "Redis answers" 20 answers
assert_eq "$(cli get key)" first
