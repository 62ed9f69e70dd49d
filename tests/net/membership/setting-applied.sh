#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a changed setting or drain mark is in effect on every node when its command returns.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
long_lease

step "another node reads each new value at once"
for value in $(seq 30001 30040); do
	on n1 netctl set pause_ms "$value"
	assert_eq "$(get n$((2 + value % 2)) set '.[] | select(.key == "pause_ms").value')" "$value"
done

step "each command waits for a node that hangs, and then succeeds"
waits()
{
	local began
	began=$(now_ms)
	on n1 netctl "$@"
	assert [ $(($(now_ms) - began)) -ge 450 ]
}
cluster stop n3
waits set pause_ms 30000
# The other requests of `netctl drain` would wait for n3 too.
on n1 python3 -c 'import json, socket, time
s = socket.socket(socket.AF_UNIX)
s.connect("/run/netssi/netd.sock")
began = time.monotonic()
s.sendall(json.dumps({"cmd": "drain", "args": {"node": "n2"}}).encode() + b"\n")
assert "result" in json.loads(s.makefile().readline()) and time.monotonic() - began >= 0.45'
waits resume n2
waits shutdown --cancel
cluster cont n3
