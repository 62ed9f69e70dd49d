#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A worker that changes during a migration arrives with its new state, or the migration is refused. The checks skip the
# files of most workers, so the changes are made by the newest of many equal ones.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/workers.sh"
cluster_up 2
gate_criu n1 "$IN_MIGRATION"
gate_criu n2 "$IN_MIGRATION"
cluster_vip 2
long_lease
tmpdir

# migrate_while NODE COMMAND...: the client runs the command when CRIU starts on NODE. On the target, that is between the
# two checks. On the source, it is after both checks and after pre-copy. Sets $status.
migrate_while()
{
	local migration
	on "$1" sh -c 'rm -f /run/at-gate; touch /run/shut'
	on n1 netctl migrate workers "$there" -j >"$TMP/result" 2>"$TMP/error" &
	migration=$!
	wait_for "CRIU on $1" 30 on "$1" test -e /run/at-gate
	client "${@:2}"
	on "$1" rm /run/shut
	status=0
	wait $migration || status=$?
	cat "$TMP/error"
	[ $status != 0 ] || read -r here there <<<"$there $here"
	client check
}

# assert_refused REGEX
assert_refused()
{
	assert [ "$status" != 0 ]
	cat "$TMP/result" "$TMP/error" | has -E "$1"
	assert_eq "$(get n1 apps '.[0].node')" "$here"
}

workers_install
on n1 mkdir -p /srv/workers
on n1 ssi-run --detach --name workers --data /srv/workers --no-data python3 /share/workers.py 7000 >/dev/null
workers_connect
here=n1 there=n2
# shellcheck disable=SC2046
client open $(yes plain | head -n 20)

step "the first check finds the file of a single worker"
client turn local_file
status=0
on n1 netctl migrate workers n2 --dry-run >"$TMP/result" 2>"$TMP/error" || status=$?
assert_refused /srv/local-
client close local_file

step "the second check finds a blocker that has appeared since the first"
migrate_while "$there" turn database
assert_refused SQLite
client close database

step "workers that change after pre-copy keep their new state, and CRIU takes those that no longer qualify"
migrate_while "$here" turn memory files events signals attributes writer threads deleted
assert_eq "$status $(result '.workers | "\(.forked) \(.criu)"')" '0 16 3'

if full; then
	step "the same holds for changes between the checks"
	migrate_while "$there" turn memory stack lock
	assert_eq "$status $(result '.workers | "\(.forked) \(.criu)"')" '0 15 4'

	step "a file that a worker opens after both checks is compared"
	for node in n1 n2; do on $node sh -c 'hostname >/srv/other'; done
	migrate_while "$here" turn other_file
	assert_refused 'srv/other.*other content'
	client close other_file

	step "the application stays if a worker opens a local file after both checks"
	migrate_while "$here" turn local_file
	assert_refused srv/local-
fi
workers_end
