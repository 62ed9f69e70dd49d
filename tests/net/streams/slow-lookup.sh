#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a home node's servers stay reachable if ssi-streams is delayed while it handles netd's answer about their
# location. The answer is then outdated at once, because the nodes have no link yet.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir
serve n1 5001 5001/udp
probe app 7300

# reach_slowly NODE NAME
reach_slowly()
{
	on n1 netctl migrate app "$1"
	on "$1" strace -p "$(on "$1" pgrep -o -x ssi-streams)" -e trace=bpf \
		-e inject=bpf:delay_enter=200ms >"$TMP/$1" 2>&1 &
	wait_for "strace attaches" 30 grep -q attached "$TMP/$1"
	assert_eq "$(ask new "$2")" n1
	assert grep -q DELAYED "$TMP/$1"
}

step UDP
reach_slowly n2 5001/udp

step TCP
reach_slowly n3 5001
