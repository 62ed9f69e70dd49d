#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The instances of a load-balanced service: scaling, rolling restarts, drains and the loss of a node.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease

# add INSTANCES VERSION [OPTION...]: the server records its starts and stops, and the version "broken" fails.
add()
{
	# shellcheck disable=SC2016
	on n2 netctl service add web --share --instances "$1" --health tcp:6379 --min-healthy 0 "${@:3}" -- sh -c '
		[ $0 != broken ] || exit 7
		echo start >>/share/events
		trap "echo stop >>/share/events; exit" TERM
		redis-server --protected-mode no --save "" & wait' "$2"
}
summary='.[0] | "\(.state) \(.running)/\(.wanted)"'
events() { xargs <"$NETDIR/share/events"; : >"$NETDIR/share/events"; }

step "each instance gets its own node, and scaling restarts none"
add 2 one
add 3 one | has -e '+ --instances 3'
assert_eq "$(get n1 apps 'map(.app + "=" + .node) | sort | join(" ")')" 'web@n1=n1 web@n2=n2 web@n3=n3'
assert_eq "$(events)" 'start start start'
assert_fails 1 add 4 one 2>"$TMP/err"
has 'without another instance' "$TMP/err"
assert_eq "$(get n2 services "$summary")" 'degraded 3/4'
add 3 one

step "a changed definition restarts one instance at a time"
add 3 two
assert_eq "$(events)" 'stop start stop start stop start'
on n3 netctl service restart web
assert_eq "$(events)" 'stop start stop start stop start'

step "a definition that fails takes down only one instance"
assert_fails 1 add 3 broken 2>"$TMP/err"
has 'exited with status 7' "$TMP/err"
wait_get n1 services '.[0].restarts >= 3' true
assert_eq "$(events)" stop
assert_eq "$(get n1 services "$summary")" 'degraded 2/3'
add 2 three
wait_get n1 apps length 2

step "a drain migrates an instance, and its old node can take over another one"
read -r first second < <(get n1 services '.[0].nodes | join(" ")')
events
on n1 netctl drain "$first"
on n1 netctl resume "$first"
assert_empty events
on n1 netctl set lease_ms 2000
cluster kill "$second"
wait_get "$first" services ".[0] | .state == \"running\" and (.nodes | index(\"$first\") != null)" true 20
wait_get "$first" 'ports :6379' 'map(.node) | unique | length' 2
assert_eq "$(events)" start

step "the instance of a node that leaves starts elsewhere"
cluster start "$second"
wait_get "$second" status '.[0].healthy' true 20
on "$second" netctl leave "$first" --force
wait_get "$second" services ".[0] | .state == \"running\" and (.nodes | index(\"$first\") == null)" true 20
wait_get "$second" 'ports :6379' 'map(.node) | unique | length' 2
