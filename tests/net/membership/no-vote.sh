#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node that joined with --no-vote runs applications but never becomes a voter.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 4
tmpdir

join() { on n1 netctl token | on "$1" netctl join 10.77.0.1 --token-file - "${@:2}"; }
voters_are() { wait_get "$1" nodes '[.[] | select(.role == "voter") | .node] | join(" ")' "$2" 20; }
role_is() { wait_get "$1" nodes ".[] | select(.node == \"$2\") | \"\(.state) \(.role) \(.no_vote)\"" "$3" 20; }

step "two nodes without a vote do not raise the number of voters"
cluster_form 1
assert_fails 2 join n2 --no-vote --witness
join n2 --no-vote
join n3 --no-vote
role_is n1 n3 "up standby true"
on n1 netctl nodes | has 'n3 .*no-vote'

step "they run applications"
expose
redis n1
wait_for "an answer" 5 answers
on n1 netctl migrate redis-server n2
on n1 netctl migrate redis-server n1
voters_are n1 n1

step "the last node that can vote cannot leave them behind"
assert_fails 1 on n1 netctl leave --force 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'joined with --no-vote'

step "the quorum survives the loss of both, and the mark survives a reboot"
cluster kill n2
cluster kill n3
role_is n1 n2 "dead standby true"
cluster start n2
role_is n1 n2 "up standby true"

step "after a recovery on such a node, the vote passes to the first node that can take it"
on n1 netctl leave n3
cluster kill n1
despite 'still has a quorum' on n2 netctl recover --force
voters_are n2 n2
despite 'no quorum|n1 is up' on n2 netctl leave n1
on n2 netctl token | on n4 netctl join 10.77.0.2 --token-file -
voters_are n4 n4
role_is n4 n2 "up standby true"
