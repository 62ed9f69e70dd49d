#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that blocked calls, timers, events, unread data and IPC objects survive migrations, a dump after which
# the application continues, and a checkpoint. The cases are in events.py; set CASES to select some.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_form 2
long_lease
on n1 netctl set pause_ms 600000 >/dev/null # an emulated guest needs minutes to write a checkpoint to /share
[ -z "${BALLAST_MB-}" ] || on n1 netctl set memory criu >/dev/null
tmpdir
on n1 sh -c 'cat >/share/events.py' <"$TEST_TOP/tests/net/support/state/events.py"

round=1
ready() { on n1 netctl logs events | has "^ready $round\$"; }
verify()
{
	on n1 netctl signal events USR1 >/dev/null
	round=$((round + 1))
	wait_for "the verification" 120 ready
	on n1 netctl logs events | lacks -v '^ready' || fail "the program reports faults"
}
move()
{
	on n1 netctl migrate events "$1" >"$TMP/out" 2>&1 || fail "to $1: $(cat "$TMP/out")"
	[ -z "${BALLAST_MB-}" ] || assert_match "$(cat "$TMP/out")" '(round|iteration) 1'
}

# shellcheck disable=SC2086
on n1 ssi-run --detach --name events env BALLAST_MB="${BALLAST_MB:-0}" TIMER_STEP_MS="${TIMER_STEP_MS-}" \
	python3 -W ignore /share/events.py ${CASES-} >/dev/null
(wait_for "the program" 120 ready) || fail "$(on n1 netctl logs events)"

step "one migration"
move n2
[ -n "${CASES-}" ] || assert_match "$(cat "$TMP/out")" 'does not read its inotify events'
verify

step "a dump after which the application continues"
on n2 netctl checkpoint events /share/running --leave-running >/dev/null
verify

step "two migrations in a row"
move n1
move n2
verify

full || exit 0
step "a checkpoint and a restore"
on n2 netctl checkpoint events /share/saved >/dev/null
wait_for "the end of the application" 20 app_is_gone events
on n2 netctl restore /share/saved >/dev/null
verify
