#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that `vip add` rejects the address of another host, a gateway or a node, and network and broadcast
# addresses.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
tmpdir

refused()
{
	local addr=$1 regex=$2 rc=0
	on n1 netctl vip add "$addr" >"$TMP/out" 2>"$TMP/err" || rc=$?
	cat "$TMP/err"
	assert_eq $rc 1 "exit status for $addr"
	assert_eq "$(error_lines "$TMP/err")" 1 "lines of error"
	assert_match "$(cat "$TMP/err")" "$regex"
	assert_eq "$(get n1 vips length)" 0 "addresses"
}

step "an address used by a host outside the cluster requires --force"
on client ip addr add $VIP/24 dev eth0
mac=$(on client cat /sys/class/net/eth0/address)
refused $VIP/24 "a host outside the cluster already uses this address: $mac replies on eth0; .*--force"
on n1 netctl vip add $VIP/24 --force
wait_get n3 vips '.[0].state' up
on n1 netctl vip del $VIP

step "the address is accepted after that host releases it"
on client ip addr del $VIP/24 dev eth0
start=$(now_ms)
on n1 netctl vip add $VIP/24
[ $(($(now_ms) - start)) -lt 20000 ] || fail "vip add took $(($(now_ms) - start)) ms"
on n2 ssi-run --detach redis-server --port 6379 --protected-mode no --save ''
wait_for "an answer" 5 answers

step "re-adding a VIP immediately does not mistake the nodes for conflicting hosts"
for i in 1 2 3; do
	on n$i netctl vip del $VIP
	on n$i netctl vip add $VIP/24 --publish-all
done
wait_for "an answer" 5 answers

connected() { on n2 ss -Htn state established src $VIP:6379 | has 6379; }
if full; then
	step "vip del keeps the connections of a node that also has the address as its own"
	on client redis-cli -h $VIP blpop queue 0 </dev/null >/dev/null 2>&1 &
	wait_for "a client is connected" 10 connected
	on n2 ip addr add $VIP/32 dev eth0
fi
on n1 netctl vip del $VIP
if full; then
	wait_get n2 vips length 0
	connected || fail "the connection was reset"
	on n2 ip addr del $VIP/32 dev eth0
fi

step "addresses of gateways, nodes (even failed ones), the network and broadcast are rejected"
on n2 ip route add 192.0.2.0/24 via 10.77.0.99
refused 10.77.0.99/24 'node n2: 10.77.0.99 is the gateway'
refused 10.77.0.3/24 '10.77.0.3 is the address of node n3'
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3") | .state' dead 15
refused 10.77.0.3/24 '10.77.0.3 is the address of node n3'
refused 10.77.0.255/32 '10.77.0.255 is not a host address'
refused 10.77.0.255/24 '10.77.0.255 is not a host address'
refused 10.77.0.0/32 '10.77.0.0 is not a host address'
