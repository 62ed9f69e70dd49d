#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A shutdown keeps its time limit, outlasts network faults, and returns the services to their preferred nodes.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up
cluster_form
exec_begin 3000

step "--timeout kills a hung service, and the service behind it still exits cleanly"
on n1 netctl service add db --node n3 -- sh -c 'trap "touch /share/clean; exit" TERM; sleep 1d & wait'
on n1 netctl service add deaf --node n3 --after db --stop-timeout 1h -- sh -c 'trap "" TERM; sleep 1d'
run 2 on n1 netctl shutdown --timeout 0
run 2 on n1 netctl shutdown --timeout 3s --cancel
run 0 on n1 netctl shutdown --timeout 3s -j
same shutdown <<<"$out"
assert_eq "$(jq -c '.[0].timed_out' <<<"$out") $(get n1 apps length)" '["deaf"] 0'
[ -e "$SHARE/clean" ] || fail "db was not asked to stop"

step "nodes that were only unreachable do not end the shutdown"
for node in n2 n3; do
	cluster cut $node
	wait_get n1 nodes ".[] | select(.node == \"$node\").state" dead 20
	cluster heal $node
	wait_get n1 nodes 'all(.state == "up")' true 20
done
run 1 on n1 netctl service start db
assert_match "$err" 'the cluster is shut down'

step "the next start prefers --node"
on n1 netctl shutdown --cancel
wait_get n1 services 'map(.state + " " + .nodes[0]) | unique | join(",")' 'running n3' 20

step "--timeout also ends the wait for a supervisor that does not respond"
supervisor=$(on n3 pgrep -o -f "^ssi-run --service db")
on n3 kill -STOP "$supervisor"
run 1 on n1 netctl shutdown --timeout 1s
on n3 kill -CONT "$supervisor"
assert_match "$err" 'have not released'
