#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that ssi-streams can split the maximum number of loopback connections across nodes, alongside as
# many datagram sockets, with little memory for each. The test needs no cluster: ssi-streams gets a private
# /run and loopback interface.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir

python3 "$TEST_TOP/tests/net/support/relay/loopback_many.py" "$TEST_O/bin/ssi-streams" | tee "$TMP/measured"
value() { awk -v name="$1" '$1 == name {print $2}' "$TMP/measured"; }
[ "$(value bytes_each)" -gt 100 ] || fail "nothing was measured"
[ "$(value bytes_each)" -lt 2048 ] || fail "a split connection takes $(value bytes_each) bytes"
