#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a node whose switch port stops forwarding, but keeps its carrier, gives up the director's role,
# its applications and its backend's clients, and that it gets only new work after the repair.
. "${TEST_TOP:?}/tests/net/support/serving.sh"
cluster_up
client_network n1 n2 n3
cluster_form
long_lease
on n1 netctl vip add $VIP/24 --mode front
broken=$(front)
read -r other third < <(printf 'n%s\n' 1 2 3 | grep -vx "$broken" | xargs)
ASK=$other

redis "$broken"
server "$other" 7001 --name healthy
server "$broken" 7002 --name pool --share --move never
server "$third" 7002 --name pool --share --move never
wait_for "Redis answers" 10 answers
session
assert_eq "$(in_session INCR n)" 1

all_are_served() { answered_by 7001 "$other" && answered_by 7002 "$third" && answers; }

step "the director's port stops forwarding"
port "$broken" off
wait_for "the server on a healthy node answers" 40 answered_by 7001 "$other"
wait_for "Redis answers" 20 answers
assert_eq "$(in_session INCR n)" 2 "the reply on the connection from before the fault"
stays "$(by_size 2 10 10)" all_are_served
assert_eq "$(serves "$broken"), $(serves "$other"), $(serves "$third")" "false false segment, true true, true true"
assert reports "clients cannot reach $VIP on node $broken: no frame.*, which can affect.* pool"
assert_match "$(on "$other" netctl migrate healthy "$broken" 2>&1 || :)" 'no frame arrives' "a migration to $broken"
full || exit 0

step "restarts of netd change nothing"
for node in "$broken" "$third"; do
	cluster netd "$node" stop
	cluster netd "$node" start
	stays 6 eval "all_are_served && is_in_state $broken 'false false segment'"
done

step "a short repair brings no work back"
target=$(node_of redis-server)
port "$broken" on
becomes "$broken" "false false recovering"
port "$broken" off
stays 15 all_are_served

step "after a lasting repair, the backend gets clients again, and nothing else moves"
before=$(takeovers)
port "$broken" on
wait_get $ASK status '.[0].healthy' true 60
wait_for "the backend gets clients again" 20 answered_by 7002 "$broken"
assert_eq "$(node_of redis-server) $(takeovers)" "$target $before"

step "when the whole switch stops forwarding, nothing moves"
placement() { get $ASK apps 'map("\(.app) \(.node)") | sort | join(" ")'; }
was=$(placement)
for node in n1 n2 n3; do port $node off; done
wait_for "the report" 30 reports "clients cannot reach $VIP on node $third"
stays 12 eval "[ \"\$(placement)\" = '$was' ]"
for node in n1 n2 n3; do port $node on; done
wait_get $ASK status '.[0].healthy' true 20
assert_eq "$(placement) $(takeovers)" "$was $before"
assert answers
