#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the default `streams auto` in a cluster with a node of release 0.1, which relays nothing by
# default. Migrations to and from that node work as before, and clients are refused instead of waiting.
. "${TEST_TOP:?}/tests/net/lib.sh"
released=$TEST_O/release-0.1/build/stage
[ -x "$released/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up
. "$TEST_TOP/tests/net/support/localhost.sh"
cp -a "$released/usr/local" "$NETDIR/share/released"
cluster netd n3 stop
on n3 cp -a --remove-destination /share/released/{bin,sbin,libexec} /usr/local/
cluster netd n3 start
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir
serve n1 5001 /run/only/socket 5002
serve n3 5003 /run/old/socket 5002
probe app 7300 -- 5004 /run/own.sock

step "an open connection blocks a migration to the released node"
assert_eq "$(ask hold 5001)" n1
assert_fails 1 on n1 netctl migrate app n3 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'outside the application'
on n1 netctl migrate app n2
assert_eq "$(ask hold 5001)" n1
assert_fails 1 on n1 netctl migrate app n3
ask drop 5001

step "on the released node, the application uses that node's localhost"
on n1 netctl migrate app n3
assert_eq "$(ask new 5001 /run/only/socket 5002)" "- - n3"
assert_eq "$(reach n1 5004 /run/own.sock)" "- -"

step "on a current node, it reaches its home node again"
on n3 netctl migrate app n2
assert_eq "$(ask new 5001)" n1
wait_for "the home node's socket" 30 gets n1 /run/only/socket
wait_get n1 "apps app" '.[0].local_tcp' auto
on n1 netctl migrate app n1
assert_eq "$(reach n1 5004 /run/own.sock)" "app app"
on n1 netctl migrate app n3
on n1 netctl migrate app n1
assert_eq "$(reach n1 5004 /run/own.sock)" "app app"
on n1 netctl signal app KILL
wait "$CONTROL_PID" || :

step "an application whose home is the released node uses only its current node's localhost"
on n3 ssi-run --detach --name old python3 /share/localhost.py probe 7301 old
wait_for "the application" 30 on client nc -z -w 5 $VIP 7301
talk_to old 7301
for node in n1 n2; do
	on n1 netctl migrate old $node
	assert_eq "$(ask new 5003 /run/old/socket)" "- -"
done
on n1 netctl migrate old n3
assert_eq "$(ask new 5003 /run/old/socket)" "n3 n3"
