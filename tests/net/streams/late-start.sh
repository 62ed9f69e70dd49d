#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the warning and the recovery of an application that runs before ssi-streams has created its socket.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip 3
tmpdir
serve n1 5001
WARNING='until ssi-streams has started'

# restore_on NODE
restore_on()
{
	on n1 netctl checkpoint app /share/app
	on "$1" netctl restore /share/app 2>&1 | tee "$TMP/restored"
}

on n2 setsid -f flock /run/netssi/streams.sock.lock sleep 600 </dev/null >/dev/null
wait_for "the lock" 10 on n2 pgrep -x sleep
probe app 7300

step "a restore on the home node does not need ssi-streams"
restore_on n1
assert_fails 1 on n1 pgrep -x ssi-streams
assert_fails 1 grep "$WARNING" "$TMP/restored"

step "a restore in the mode stay does not need ssi-streams"
on n3 netctl set streams stay
restore_on n3
assert_fails 1 on n3 pgrep -x ssi-streams
assert_fails 1 grep "$WARNING" "$TMP/restored"
on n2 netctl set streams auto

step "any other restore warns"
restore_on n2
assert grep "$WARNING" "$TMP/restored"

step "a job that outlasts the frequent retries warns once, and keeps its exit status"
status=0
on n2 ssi-run --home n1 sh -c 'sleep 13; exit 7' 2>"$TMP/job" || status=$?
assert_eq "$status" 7
assert_eq "$(grep -c "$WARNING" "$TMP/job")" 1

step "the restored application still reaches its home node's server once ssi-streams has started"
on n2 pkill -x sleep
talk_to app 7300
wait_for "the home node's server" 20 gets n1 5001
