#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node of release 0.1 never gets images of the fast path, which it would restore
# without their connections.
. "${TEST_TOP:?}/tests/net/lib.sh"
released=$TEST_O/release-0.1/build/stage
[ -x "$released/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up
cp -a "$released/usr/local" "$NETDIR/share/released"
cluster netd n3 stop
on n3 cp -a --remove-destination /share/released/{bin,sbin,libexec} /usr/local/
cluster netd n3 start
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir

redis n1
wait_for "an answer" 5 answers
count_begin -i 20 -c 100
migrate() { on n1 netctl migrate redis-server "$1" -j | jq '.[0].fast_sockets // 0'; }
all_connected() { [ "$(cli CLIENT LIST | wc -l)" -gt 100 ]; }
wait_for "100 connections" 20 all_connected
step "two current nodes use the fast path"
[ "$(migrate n2)" -gt 50 ] || fail "the connections did not take the fast path"
step "CRIU migrates the connections to and from the released node"
assert_eq "$(migrate n3)" 0
assert_eq "$(migrate n1)" 0
step "the released node can restore a checkpoint with connections"
on n1 netctl checkpoint redis-server /share/kept --keep-connections 5m
wait_get n1 apps length 0
on n3 netctl restart /share/kept
wait_for "an answer" 20 answers
count_end
