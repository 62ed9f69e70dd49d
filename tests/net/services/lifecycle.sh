#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# A service is added, changed, migrated, restarted and stopped from any node, and survives exits, the loss of
# its node and a power cut.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up
cluster_vip
long_lease

server=(redis-server --protected-mode no --save '')
field() { get "${3:-n1}" "service show $1" ".[0].$2"; }
run_id() { cli info server | grep run_id; }

step "add waits until the service is ready"
assert_eq "$(on n1 netctl service add db --node n2 --health tcp:6379 --env TOKEN=hunter2 -- "${server[@]}" 2>/dev/null)" \
	"db is running on n2"
wait_for "Redis answers" 5 answers
on n3 netctl services -j | same services
first=$(run_id)
assert_match "$(on n3 netctl service add db --node n2 --health tcp:6379 --env TOKEN=hunter2 -- "${server[@]}")" '^unchanged'

step "a migrated service is restarted on its new node"
on n1 netctl migrate db n3
assert_eq "$(run_id)" "$first"
on n1 netctl signal db KILL
wait_get n1 services '.[0] | "\(.state) \(.nodes[0]) \(.restarts)"' 'running n3 1'
assert_eq "$(field db 'instances[0].last_exit.signal')" 9

step "a changed definition shows the difference and restarts the service"
out=$(on n2 netctl service add db --node n2 --health tcp:6379 --env TOKEN=hunter3 -- "${server[@]}" --maxclients 77 2>/dev/null)
assert_match "$out" '- --env TOKEN.*\+ --env TOKEN.*\+ -- redis-server .* --maxclients 77.*db is running on n3'
assert_eq "$(on n2 netctl enter db -- printenv TOKEN)" hunter3

step "only root sees the environment"
{
	echo "$out"
	for command in export services status 'service show db' 'service show db -j' apps ps; do
		# shellcheck disable=SC2086
		on n1 netctl $command
	done
	on n3 ps axww
	for node in n1 n2 n3; do cluster log $node; done
} >"$TMP/public"
assert_fails 1 grep hunter "$TMP/public"
on n1 netctl export --secrets | has -e '--env TOKEN=hunter3'
assert_eq "$(on n1 netctl export | on n2 netctl -f -)" unchanged

step "a service that cannot run says why"
assert_fails 1 on n1 netctl service add bad --health false -- sh -c 'echo no licence; exit 3' 2>"$TMP/err"
has 'service bad exited with status 3 on n.' "$TMP/err"
assert_match "$(field bad 'instances[0].last_exit.output' n2)" 'no licence'
wait_get n2 status '.[0].problems | any(.problem | test("service bad exited with status 3"))' true
on n1 netctl service stop bad

step "the service fails over, and does not move back, whereas one with undeclared files waits"
on n1 netctl service add notes --node n3 -- sh -c 'mkdir -p /srv/notes; echo text >/srv/notes/file; exec sleep 1d'
wait_for "the warning" 10 status_matches n1 'service set notes --data /srv/notes`'
on n1 netctl set lease_ms 2000
cluster kill n3
wait_get n1 'service show db' '.[0] | .state == "running" and .nodes != ["n3"]' true 20
wait_for "Redis answers" 5 answers
wait_get n1 'service show notes' '.[0].reason' 'is waiting: its undeclared files are on node n3, which is not up'
on n1 netctl service del notes

step "after a power cut the service returns, and the stopped one stays stopped"
cluster kill n1
cluster kill n2
for node in n1 n2 n3; do cluster start $node; done
wait_for "Redis answers" 30 answers
wait_get n3 services 'map(.state) | join(" ")' 'stopped running' 20
on n3 netctl service del db
wait_get n3 apps length 0
assert_eq "$(get n3 services 'map(.service) | join(" ")')" bad
