#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that commands wait for the record of a finished migration to be removed. The source's supervisor
# is stopped, so the record remains although the application already runs on the target.
. "${TEST_TOP:?}/tests/net/lib.sh"
WAITS_MS=2000 # WAIT_MS in await_start.c
cluster_up
tmpdir
gate_criu n2
cluster_vip
on n1 netctl set lease_ms 60000

runs() { on n2 supervisor-call "$1" hello | has '"state": *"running"'; }
requested() { cluster log n3 | has " $1, by "; }

# after_migration COMMAND APP [ARGUMENT...]
after_migration()
{
	local first began
	step "$1"
	on n1 ssi-run --detach --name "$2" sleep 1000
	on n2 touch /run/shut
	on n1 netctl migrate "$2" n2 &
	first=$!
	wait_get n2 moves '.[0].step' image-complete 60
	on n1 pkill -STOP -x ssi-run
	on n2 rm /run/shut
	wait_for "the application runs on n2" 60 runs "$2"
	wait_get n3 "apps $2" '.[0].node' n2

	began=$(now_ms)
	{ on n3 netctl "$@" || now_ms >"$TMP/refused"; } &
	wait_for "the request" 30 requested "$2"
	on n1 pkill -CONT -x ssi-run
	wait $first $!
	[ -e "$TMP/refused" ] || return 0
	[ $(($(cat "$TMP/refused") - began)) -ge $WAITS_MS ] || fail "$1 was refused without waiting"
	waive "the removal of the record took longer than a command waits"
}

after_migration checkpoint one /var/tmp/saved
after_migration freeze two
after_migration migrate three n3
