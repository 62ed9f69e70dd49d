#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# An application with --listen migrates between this release and the previous one, and never reaches release 0.4.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.4
cluster_up
cluster_vip
long_lease
tmpdir
failure() { if on n1 "$@" 2>&1; then fail "$* has succeeded"; fi; }
other_answers() { [ "$(on client timeout 2 redis-cli -h 10.77.0.101 get owner)" = other ]; }

step "a member of release 0.4 prevents a service with --listen"
leave_behind n3 n1 n2
upgrade n1
on n1 netctl vip add 10.77.0.101/24
assert_match "$(failure netctl service add s --listen $VIP -- sleep 1d)" 'upgrade netssi on n3'

step "a node that skips a release adds its map to the pinned ones, and shares a port with another node"
upgrade n3
wait_get n3 vips 'map(.state) | join(" ")' 'up up' 20
on n1 ssi-run --detach --name other redis-server --bind 10.77.0.101 --protected-mode no --save ''
wait_get n3 'ports :6379' length 1
redis n3 --name app --listen $VIP
wait_for "an answer" 10 answers
wait_for "the other server" 10 on client redis-cli -h 10.77.0.101 set owner other

step "the application keeps to its VIP on the previous release and after its return"
for node in n2 n3; do
	on n1 netctl migrate app $node
	wait_for "an answer from $node" 10 answers
	assert other_answers
done

step "release 0.4 refuses the checkpoint"
on n3 netctl checkpoint app /share/saved
for node in n3 n1; do upgrade $node released; done
upgrade n1 release-0.4
assert_match "$(failure netctl restore /share/saved)" 'format|newer|version of netssi'
