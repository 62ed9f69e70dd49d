#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that two ssi-streams processes take over thousands of connections, use little memory for the idle
# ones and still relay an active one. `make soak` goes up to the limits, and `make bench SUITE=relayed` has the times.
# The test needs no cluster: each process has a private /run, and the test connects them as netd would.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir

many() # KIND N
{
	step "$1: $2 connections"
	mkdir "$TMP/$1"
	python3 "$TEST_TOP/tests/net/support/relay/$1_many.py" "$TEST_O/bin/ssi-streams" "$TMP/$1" "$2" | tee "$TMP/measured"
	[ "$(value bytes_each)" -lt 2048 ] || fail "an idle connection has $(value bytes_each) bytes"
	[ "$(value round_trips)" -gt 0 ] || fail "the active connection is not relayed"
}
value() { awk -v name="$1" '$1 == name {print $2}' "$TMP/measured"; }

connections=$(by_size 10000 10000 100000)
many tcp "$connections"
assert_eq "$(value listed)" $((connections + 1)) "listed connections"
many streams "${CONNECTIONS:-$(by_size 2000 2000 10000)}"
