#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node of the previous release never runs an application with --listen.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
failure() { if on n1 "$@" 2>&1; then fail "$* has succeeded"; fi; }
upgrade n1
assert_match "$(on n1 netctl vip add 10.77.0.101/24 2>&1)" 'ports of n2, which cannot list them'

step "the upgraded node adds its map to the pinned ones, and shares a port with the other node"
on n2 ssi-run --detach --name other redis-server --bind 10.77.0.101 --save ''
wait_get n1 'ports :6379' length 1
redis n1 --name app --listen $VIP
wait_for "an answer" 10 answers

step "each way to the earlier release is refused"
assert_match "$(failure netctl migrate app n2)" 'n2 cannot enforce --listen'
assert_match "$(failure ssi-run --node n2 --listen $VIP true)" 'listen'
assert_match "$(failure netctl service add s --listen $VIP -- sleep 1d)" 'upgrade netssi on n2'
on n1 netctl checkpoint app /var/lib/saved
upgrade n1 released
assert_match "$(failure netctl restore /var/lib/saved)" 'format|newer|version of netssi'
