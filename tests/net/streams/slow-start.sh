#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application reaches its home node's localhost although ssi-streams starts slowly on its new node.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 4
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip 4
on n1 netctl set lease_ms 20000
tmpdir
serve n1 5001

# start_slowly NODE SECONDS
start_slowly()
{
	assert_fails 1 on "$1" pgrep -x ssi-streams
	on "$1" setsid -f strace -o /dev/null -e trace=bpf -e "inject=bpf:delay_enter=$2s:when=1" \
		ssi-streams "$1" auto </dev/null >/dev/null
	wait_for "the socket of ssi-streams" 10 on "$1" test -S /run/netssi/streams.sock
}

step "a migration waits before the freeze"
probe app 7300
start_slowly n2 35
on n1 netctl migrate app n2 -j >"$TMP/result"
assert jq -e '.[0].total_ms > 30000' "$TMP/result"
assert_eq "$(ask new 5001)" n1

step "a start waits too"
start_slowly n3 15
assert_eq "$(on n3 ssi-run --home n1 python3 /share/localhost.py reach 5001)" n1

step "so does the restore of a checkpoint"
on n1 netctl checkpoint app /share/app
start_slowly n4 15
on n4 netctl restore /share/app
talk_to app 7300
assert gets n1 5001
