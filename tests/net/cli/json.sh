#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that netctl(8) documents exactly the JSON keys that `netctl -j` prints, because scripts rely on
# them.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up
cluster_vip
long_lease
tmpdir

step "keys of the list commands"
redis n2
wait_get n1 "ports :6379" '.[0].state' owned
for what in status nodes vips ports apps sets stats version check help; do
	on n1 netctl $what -j | same $what
done
on n1 netctl explain 10.77.0.250 $VIP:6379 -j | same explain
on n1 netctl token -j | same token

step "keys for a migration, its record, and a connection that the server has closed"
# The client keeps its end of the connection open.
on client bash -c 'exec 3<>/dev/tcp/$0/6379; echo QUIT >&3; cat <&3; exec sleep 100' $VIP >"$TMP/quit" &
closed() { has OK <"$TMP/quit"; }
wait_for "the server closes the connection" 5 closed
on n1 sh -c 'netctl watch -j >/tmp/watch.json & echo $! >/tmp/watch.pid'
event() { on n1 jq -se "any(.[]; $1)" /tmp/watch.json >/dev/null; }
subscribed() { on n1 ssi-run true && event '.kind == "app"'; }
wait_for "the subscription" 10 subscribed
{ on n2 netctl migrate redis-server n3 --dry-run -j; on n2 netctl migrate redis-server n3 -j; } |
	jq -s 'add' | tee "$TMP/moved" | same migrate
assert_match "$(jq -r '.[1].rounds_end' "$TMP/moved")" '^(small|untracked)$' "reason for ending pre-copy"
on n1 netctl flows -j | same flows
wait_get n1 history 'any(.downtime_ms > 0)' true
on n1 netctl history -j | same history
# A migration record is removed too quickly to query. Use the migration events instead, which have the same
# keys as `netctl moves`.
wait_for "the migration events" 10 event '.kind == "move" and .step == "flipped"'
on n1 jq -s '[.[] | select(.kind == "move") | del(.seq, .time, .kind)]' /tmp/watch.json | same moves
on n1 netctl logs redis-server -j | same logs

step "keys of events"
on n1 netctl vip add 10.77.0.101/24
on n2 netctl vip del 10.77.0.101
on n3 netctl signal redis-server TERM -j | same signal
on n2 netctl leave
for kind in node vip port app app-removed; do
	wait_for "an event of kind $kind" 10 event ".kind == \"$kind\""
	more=''
	case $kind in app | port) more=${kind}s ;; esac
	on n1 jq -s "[.[] | select(.kind == \"$kind\") | del(.seq, .time, .kind)]" /tmp/watch.json | same watch $kind $more
done
on n3 sh -c 'netctl watch -j --since 0 >/tmp/watch.json & echo $! >/tmp/watch.pid'
told() { on n3 jq -se "any(.[]; .kind == \"$1\")" /tmp/watch.json >/dev/null; }
for kind in app-exited status lost; do
	wait_for "an event of kind $kind" 5 told $kind
	on n3 jq -s "[.[] | select(.kind == \"$kind\") | del(.seq, .time, .kind)]" /tmp/watch.json | same watch $kind
done
wait_get n1 nodes length 2
on n1 netctl status -j | same status
grep -q problems.remedy "$TMP/printed" || fail "status reports no problem for a two-node cluster"
