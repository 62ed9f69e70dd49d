#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A rolling upgrade keeps the connections that pass the tunnel to a node behind a router, even where ESP does not work.
. "${TEST_TOP:?}/tests/net/support/outsiders/forged.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
tmpdir
start_with_release released
cluster_up
behind_router n3
cluster segment nft 'table ip test { chain c { type filter hook forward priority 0; meta l4proto esp drop; }; }'
cluster_form
long_lease
on n1 netctl vip add $VIP/24 --mode front
redis n3
wait_for "an answer" 5 answers
count_begin -i 5 -c 10

for node in n1 n3 n2; do
	step "upgrade $node"
	upgrade $node
	wait_for "an answer" 5 answers
done
count_end

step "a MAC no longer admits to the tunnel, whether its node is reached directly or not"
forged_listen
for node in n1 n3; do
	forge client tunnel $node "$(mac_of $node)" "$(mac_of n2)" $VIP 7000 10.77.0.2
done
only_arrived ''

step "the old VIP continues with a warning, and a new one is not tunnelled in plaintext"
wait_for "the warning" 15 status_matches n1 'tunnel to n3 leaves .* is not encrypted'
assert_fails 1 on n1 netctl vip add $VIP6/64 --mode front
answers

step "the setting accepts plaintext"
on n1 netctl set tunnel plaintext
on n1 netctl vip add $VIP6/64 --mode front
is_healthy() { on n1 netctl status >/dev/null; }
wait_for "a healthy cluster" 15 is_healthy

step "the old VIP loses its exemption with its mode"
on n1 netctl vip del $VIP6
on n1 netctl vip add $VIP/24 --mode tunnel
on n1 netctl set tunnel encrypted
wait_for "the error" 20 status_matches n1 'tunnel to n3 leaves .* is blocked'
