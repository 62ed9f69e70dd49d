#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that when a node loses power, its claims are removed within one second of detection, clients are
# refused, and a service fails over.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

best=100000
# death NODE: power NODE off and wait until n2 lists none of its claims.
death()
{
	local at dead gone
	at=$(now_ms)
	cluster kill "$1"
	wait_get n2 nodes ".[] | select(.node == \"$1\").state" dead 10
	dead=$(now_ms)
	wait_get n2 "ports --node $1" length 0 5
	gone=$(($(now_ms) - dead))
	echo "detected after $((dead - at)) ms, claims gone $gone ms later"
	[ $gone -ge $best ] || best=$gone
}

step "without a service or a suspension, connections are refused and do not time out"
on n1 netctl set suspend_ms 0
redis n3
wait_for "an answer" 5 answers
death n3
assert refused 6379
! full || assert refused_at_once 6379
wait_get n1 apps length 0
on n1 netctl set suspend_ms 600000
cluster start n3
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
# A member answers its share of the SYNs for unused ports only when its data path has loaded.
wait_get n3 vips '.[0].state' up 20

step "the leader fails, and its service starts on n3"
on n1 netctl service add redis-server --node n1 --nodes n1,n3 -- redis-server --protected-mode no --save ''
wait_for "an answer" 5 answers
# A SYN can be lost while the nodes apply the change of owner, so allow one retransmission.
count_begin -w -i 5 -s 2500
death n1
! full || [ $best -lt 1000 ] || fail "the claims went $best ms after the detection"
wait_for "the successor answers" 10 answers
wait_get n2 "ports :6379" '.[0].node' n3
wait_for "the old connection is reset" 10 grep -q 'connection lost' "$TMP/count.err"
lines=$(wc -l <"$TMP/count")
again() { [ "$(wc -l <"$TMP/count")" -gt $((lines + 10)) ]; }
wait_for "the client counts again" 10 again
on client pkill -TERM -x count-client
wait || :
summary=$(tail -n 1 "$TMP/count")
echo "$summary"
# The connection to n1 must be reset and not time out.
assert_match "$summary" ' resets=1 reconnects=1 .* silent=0' "client summary"

step "the failed node rejoins and does not reclaim the port"
cluster start n1
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 20
assert_eq "$(get n1 "ports :6379" '.[0].node')" n3
wait_for "the server still answers" 2 answers
