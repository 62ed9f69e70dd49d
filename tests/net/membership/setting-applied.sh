#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check-full
# Verifies that a changed setting is in effect on every node when `netctl set` returns.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
long_lease

step "another node reads each new value at once"
for value in $(seq 30001 30040); do
	on n1 netctl set pause_ms "$value"
	assert_eq "$(get n$((2 + value % 2)) set '.[] | select(.key == "pause_ms").value')" "$value"
done

step "the command waits for a node that hangs, and then succeeds"
cluster stop n3
began=$(now_ms)
on n1 netctl set pause_ms 30000
assert [ $(($(now_ms) - began)) -ge 450 ]
cluster cont n3
