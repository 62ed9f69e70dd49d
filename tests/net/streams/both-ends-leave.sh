#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node which relays a named pipe between two applications that have both left it is not
# removed unnoticed.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

on n2 mkfifo /run/pipe
on n2 ssi-run --detach --name server sh -c 'exec cat </run/pipe'
on n2 ssi-run --detach --name client sh -c 'exec 3>/run/pipe; echo opened >&3; exec sleep 1000'
wait_for "the connection" 5 log_has n1 server opened
on n1 netctl migrate server n1
on n1 netctl migrate client n3
assert_eq "$(get n1 streams '.[].via')" n2

step "drain names the connection"
assert_fails 1 on n1 netctl drain n2 -j >"$TMP/drain"
assert_eq "$(jq '.[0].hanging | any(.kind == "pipe")' "$TMP/drain")" true

step "leave is refused while the connection exists"
assert_fails 1 on n2 netctl leave 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'still needed: .* through n2'
assert_fails 1 on n1 netctl leave n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'n2 is up; run `netctl leave` on that node'
on n1 netctl signal client KILL
wait_get n1 streams length 0
on n2 netctl leave
