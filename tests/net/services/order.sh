#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# --after orders starts and stops, and `netctl shutdown` stops everything until the next boot.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up
cluster_form

# add NAME [OPTION...]: the service records when it is ready and when it has stopped, both of which take a moment.
add()
{
	on n1 netctl service add "$@" --health "test -e /share/$1" -- sh -c '
		trap "sleep 0.3; rm /share/$0; echo -$0 >>/share/events; exit" TERM
		sleep 0.3; echo +$0 >>/share/events; touch /share/$0; sleep 1d & wait' "$1"
}
events() { xargs <"$NETDIR/share/events"; : >"$NETDIR/share/events"; }
refused() { assert_fails 1 "${@:2}" 2>"$TMP/err"; has -e "$1" "$TMP/err"; }
all_run() { wait_get "$1" services 'all(.state == "running")' true 30; }

step "a service waits for the one that it starts after"
add db --node n2 --no-wait
add api --after db --node n3 --no-wait
add web --after api
assert_eq "$(events)" '+db +api +web'

step "cycles, unknown names and the deletion of a dependency are refused"
refused 'would form a cycle' add db --after web
refused 'would form a cycle' add db --after db
refused 'no such service' add web --after none
refused 'starts after it' on n2 netctl service del db

step "neither a restart of a dependency nor a new order restarts a service"
on n3 netctl service restart db
add web --after db --after api
add web --after api,db | has '^unchanged'
assert_eq "$(events)" '-db +db'

step "the dependents stop first, and return with their dependency"
on n2 netctl service stop db | has 'do not run until it is started again: '
assert_eq "$(events)" '-web -api -db'
refused 'starts after service db, which is stopped' on n1 netctl service start api
on n2 netctl service start db
all_run n2
assert_eq "$(events)" '+db +api +web'

step "an exported file has the dependencies first"
assert_eq "$(on n1 netctl export | awk '$2 == "service" { print $4 }' | xargs)" 'db api web'

step "a shutdown stops everything in order, reports a kill, and can be cancelled"
on n1 netctl service add deaf --stop-timeout 500ms -- sh -c 'trap "" TERM; sleep 1d'
on n2 ssi-run --detach --name other sleep 1d
on n3 netctl shutdown -j 2>"$TMP/err" | same shutdown
has 'deaf was killed on n., because it had not exited within its stop timeout' "$TMP/err"
assert_eq "$(events)" '-web -api -db'
assert_eq "$(get n3 apps length)" 0
assert_fails 125 on n3 ssi-run --detach sleep 1d
refused 'the cluster is shut down' on n1 netctl service start db
on n1 netctl shutdown --cancel
all_run n1
assert_eq "$(events)" '+db +api +web'

step "the services start again once most nodes have booted"
on n1 netctl service stop deaf 2>&1 | has 'warning: deaf was killed'
on n1 netctl shutdown
cluster kill n3
cluster start n3
wait_get n3 status '.[0].state' up 20
refused 'the cluster is shut down' on n3 netctl service start db
for node in n1 n2 n3; do cluster kill $node; done
for node in n1 n2 n3; do cluster start $node; done
wait_get n1 services 'map(.state) | join(" ")' 'running running stopped running' 30
assert_eq "$(events)" '-web -api -db +db +api +web'
