#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 400
# Verify that `--mode auto` selects a director if a gateway does not deliver packets for the shared MAC to all
# nodes, and only then.
. "${TEST_TOP:?}/tests/net/support/gateways.sh"
cluster_up
cluster_form
long_lease
gateway 1
gateway 2
nodes() { for node in n1 n2 n3; do on $node sh -ec "$1"; done; }
add() { get n1 "vip add $*" '.[0] | "\(.way): \(.why)"'; }
reaches() { behind "$1" timeout 2 redis-cli -h "$2" PING | has PONG; }
blames() { [[ $(way_of "$1") =~ ^front:\ the\ gateway\ $2\  ]]; }
# probes N COUNT: wait until the router has received that many routed probes.
probes() { in_gateway "$1" timeout 60 tcpdump -qni eth0 -Q in -c "$2" ip proto 253 and dst $VIP and not ether dst "$mac" >/dev/null; }
filter() { in_gateway "$1" nft "flush ruleset; table inet t { chain c { type filter hook $2 priority 0; $3; }; }"; }

step "one of two gateways does not flood, which vip add already knows"
nodes 'ip route add default nexthop via 10.77.0.201 nexthop via 10.77.0.202; ip route add 10.81.0.0/24 via 10.77.0.201
	ip route add fd82::/64 nexthop via fe80::201 dev eth0 nexthop via fe80::202 dev eth0'
sends_only_to 2 n1
assert_match "$(add $VIP/24)" '^front: the gateway 10.77.0.202 does not deliver .* to n[23]$'
assert_match "$(add $VIP6/64)" '^front: the gateway fe80::202 '
mac=$(get n1 vips ".[] | select(.addr == \"$VIP\").mac")
nodes 'ip route add 10.82.0.0/24 via 10.77.0.202; ip route del fd82::/64; ip route add fd82::/64 via fe80::202 dev eth0'
redis n3
for address in $VIP $VIP6; do
	wait_for "an answer from $address behind the gateway" 5 reaches 2 "$address"
done

step "a change of the mode repeats the test"
cluster segment nft destroy table bridge gateway2
on n1 netctl vip add $VIP/24 --mode front
assert_match "$(add $VIP/24 --mode auto)" '^shared'
wait_for "an answer behind the gateway" 5 reaches 2 $VIP
full || exit 0

step "the director of the other VIP stays, although the nodes' own test passes"
probes 1 15
assert blames $VIP6 fe80::202
on n1 netctl vip del $VIP6

stays_shared()
{
	probes 1 12 # four pauses, which is longer than a failure takes
	assert_match "$(way_of $VIP)" '^shared'
	on n1 netctl vip del $VIP
	assert_match "$(add $VIP/24)" '^shared'
}

step "a gateway that answers nothing, and one that is down, are not blamed"
filter 2 prerouting 'meta l4proto { 253, icmp } drop'
nodes 'ip route add 10.83.0.0/24 via 10.77.0.203'
stays_shared

step "nor is one that translates addresses, or a node that routes"
filter 2 postrouting 'accept'
in_gateway 2 nft 'table ip nat { chain c { type nat hook postrouting priority 100; masquerade; }; }'
on n2 sysctl -qw net.ipv4.ip_forward=1
on n1 ip route add 10.84.0.0/24 via 10.77.0.2
stays_shared

step "a gateway that routes nothing back to the segment is tested with echo requests"
filter 2 forward 'iifname eth0 oifname eth0 drop'
stays_shared
sends_only_to 2 n2
wait_for "a director" 10 blames $VIP 10.77.0.202
wait_for "an answer behind the gateway" 5 reaches 2 $VIP
on n1 netctl vip del $VIP
assert_match "$(add $VIP6/64)" '^front: the gateway fe80::202 '
on n1 netctl vip del $VIP6

step "a gateway appears later, in a next-hop object of another table, and rejects a multicast MAC"
nodes 'ip route flush root 10.80.0.0/12; ip route del default'
assert_match "$(on n1 netctl vip add $VIP/24 --mac 03:00:5e:00:00:01 2>&1)" 'routers reject \(RFC 1812'
assert_match "$(way_of $VIP)" '^shared'
in_gateway 1 nft 'table arp t { chain c { type filter hook input priority 0; arp saddr ether 03:00:5e:00:00:01 drop; }; }'
in_gateway 1 ip neigh flush dev eth0
nodes 'sysctl -qw net.ipv4.nexthop_compat_mode=0; ip nexthop add id 1 via 10.77.0.201 dev eth0; ip route add default nhid 1 table 9'
wait_for "a director" 10 blames $VIP 10.77.0.201
wait_for "an answer from the gateway" 5 in_gateway 1 ping -qc 1 -W 1 $VIP

step "the result outlasts a restart of netd, and a segment that stops flooding for a while is not blamed on a gateway"
restart_netd n1
assert blames $VIP 10.77.0.201
on n1 netctl vip del $VIP
assert_match "$(add $VIP/24)" '^shared'
flooding off n2
wait_get n1 vips '.[0].way' front
assert_match "$(way_of $VIP)" 'n2 received 0 of 20'
flooding on n2
wait_get n1 vips '.[0].way' shared 15
