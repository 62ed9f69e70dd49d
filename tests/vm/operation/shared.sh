#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# reuses: pair
# Tests a load-balanced port on the stock kernel, where systemd manages the backends' cgroups, listen()
# blocks until the port is claimed, and ssi_core holds the packets of a migrating backend.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
tmpdir
serve() { redis "$1" --share --name web; }
shares() { wait_get n1 "ports :6379" '[.[] | "\(.node):\(.share)"] | sort | join(" ")' "$1" 20; }

step "a backend migrates with its connection"
serve n1
shares n1:100
wait_for "an answer" 20 answers
session
assert_eq "$(in_session SET kept one)" OK
on n1 netctl migrate web@n1 n2
shares n2:100
assert_eq "$(in_session GET kept)" one
on n1 netctl migrate web@n1 n1

step "a second backend gets all new clients, and the existing connection survives"
serve n2
on n1 netctl weight web@n1 0
shares "n1:0 n2:100"
is_new() { [ "$(cli exists kept)" = 0 ]; }
wait_for "n2 to have new clients" 20 is_new
assert_eq "$(in_session GET kept)" one

step "a program that needs a 65th load-balanced port is ended"
on n1 netctl port add :9001-9063 node n1 --share
assert_fails 125 on n2 ssi-run --share --name over socat TCP4-LISTEN:9064 /dev/null 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '64 ports are already load-balanced'
on n2 journalctl -u netd | has 'cannot load-balance port 9064'
on n1 netctl port del :9001-9063
