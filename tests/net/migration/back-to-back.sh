#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a migration waits for the record of the previous one to be removed. The first source's supervisor
# is stopped, so the record remains although the application already runs on the target.
. "${TEST_TOP:?}/tests/net/lib.sh"
WAITS_MS=2000 # REMOVAL_MS in moves.c
cluster_up
tmpdir
gate_criu n2
cluster_vip
on n1 netctl set lease_ms 60000
on n1 ssi-run --detach sleep 1000
wait_get n2 apps '.[0].state' running 30

on n2 touch /run/shut
on n1 netctl migrate sleep n2 &
first=$!
wait_get n2 moves '.[0].step' image-complete 60
on n1 pkill -STOP -x ssi-run
on n2 rm /run/shut
runs() { on n2 supervisor-call sleep hello | has '"state": *"running"'; }
wait_for "the application runs on n2" 60 runs

requests() { cluster log n3 | grep -c ': migrate sleep, by ' || :; }
requested() { [ "$(requests)" = 1 ]; }
began=$(now_ms)
{
	on n3 netctl migrate sleep n3 >"$TMP/second" 2>&1 || :
	now_ms >"$TMP/ended"
} &
second=$!
wait_for "the second request" 30 requested
on n1 pkill -CONT -x ssi-run
wait $first $second
cat "$TMP/second"
if ! grep -q 'migrated to n3' "$TMP/second"; then
	[ $(($(cat "$TMP/ended") - began)) -ge $WAITS_MS ] || fail "the second migration was refused without waiting"
	waive "the removal of the first record took longer than a migration waits"
fi
