#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a change of the VIP's mode under traffic loses no datagram and no connection.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
cluster_up
cluster_vip
long_lease
tmpdir
redis n2
on n2 ssi-run --detach --name echo count-udp -l $VIP 5354
wait_for "an answer" 5 answers
wait_get n1 "ports :5354/udp" '.[0].node' n2
count_begin -i 100
on client count-udp -i 5 $VIP 5354 >"$TMP/udp" &
datagrams=$!
wait_for "answers" 10 grep -q , "$TMP/udp"

client_knows_shared() { client_knows "$(get n1 vips '.[0].mac')"; }
client_knows_front() { client_knows "$(mac_of "$(front)")"; } # the role soon follows the servers

for mode in shared:shared front:front tunnel:front shared:shared auto:front; do
	step "the mode ${mode%:*}"
	assert_eq "$(get n2 "vip add $VIP/24 --mode ${mode%:*}" '.[0] | "\(.mode):\(.way) \(.changed)"')" "$mode true"
	wait_for "the client learns the MAC address" 5 client_knows_"${mode#*:}"
	assert answers
done
on client pkill -TERM -x count-udp
wait $datagrams || fail "$(tail -n 1 "$TMP/udp")"
count_end
