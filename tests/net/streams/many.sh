#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that thousands of idle connections between two ssi-streams processes, up to the limit, use almost
# no CPU or memory and do not slow down an active one. Migration time must grow linearly with their number.
# The test needs no cluster: each process has a private /run, and the test connects them as netd would.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir

many() # KIND N
{
	step "$1: $2 connections"
	rm -rf "${TMP:?}/${1:?}"
	mkdir "$TMP/$1"
	python3 "$TEST_TOP/tests/net/support/$1_many.py" "$TEST_O/bin/ssi-streams" "$TMP/$1" "$2" | tee "$TMP/measured"
	[ "$(value idle_cpu_ms)" -le $((20 + $2 / 1000)) ] || fail "idle connections use $(value idle_cpu_ms) ms of CPU per second"
	[ "$(value bytes_each)" -lt 2048 ] || fail "an idle connection has $(value bytes_each) bytes"
	[ "$(value round_trips)" -gt 500 ] || fail "only $(value round_trips) round trips a second beside those that are idle"
}
value() { awk -v name="$1" '$1 == name {print $2}' "$TMP/measured"; }
# With ten times as many connections, the CPU time per connection may at most triple.
grows() # KIND FEW MANY
{
	local what few
	many "$1" "$2"
	mv "$TMP/measured" "$TMP/few"
	many "$1" "$3"
	for what in leave_cpu_ms come_cpu_ms; do
		few=$(awk -v name=$what '$1 == name {print $2}' "$TMP/few")
		[ "$(value $what)" -le $((30 * (few + 20))) ] || fail "$what: $few ms for $2, $(value $what) ms for $3"
	done
}

grows tcp 10000 100000
[ "$(value listed)" -gt 100000 ] || fail "only $(value listed) are listed"
grows streams 1000 "${CONNECTIONS:-10000}"
# The freeze must not wait again for data that the application already failed to read in time.
more=$(($(value leaves_unread_ms) - $(value leaves_ms)))
[ $more -lt 40 ] || fail "unread data delayed the freeze by $more ms"
[ "$(value leaves_elsewhere_ms)" -lt 15 ] || fail "frozen only after $(value leaves_elsewhere_ms) ms, though its home is elsewhere"
