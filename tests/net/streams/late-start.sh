#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application does not run away from its home node while ssi-streams cannot start.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip 3
tmpdir
serve n1 5001

# restore_on NODE
restore_on()
{
	on n1 netctl checkpoint app /share/app
	on "$1" netctl restore /share/app
}

on n2 setsid -f flock /run/netssi/streams.sock.lock sleep 600 </dev/null >/dev/null
wait_for "the lock" 10 on n2 pgrep -x sleep
probe app 7300

step "a restore on the home node does not need ssi-streams"
restore_on n1
assert_fails 1 on n1 pgrep -x ssi-streams

step "a restore in the mode stay does not need ssi-streams"
on n3 netctl set streams stay
restore_on n3
assert_fails 1 on n3 pgrep -x ssi-streams
on n2 netctl set streams auto

step "any other restore or start fails"
on n1 netctl checkpoint app /share/app
assert_command 1 'ssi-streams has not started on n2' n2 netctl restore /share/app
assert_fails 125 on n2 ssi-run --home n1 touch /share/started 2>"$TMP/job"
assert_match "$(cat "$TMP/job")" 'cannot reach the localhost of n1'
assert test ! -e "$NETDIR/share/started"

step "the checkpoint can be restored once ssi-streams starts"
on n2 pkill -x sleep
on n2 netctl restore /share/app
talk_to app 7300
assert gets n1 5001
