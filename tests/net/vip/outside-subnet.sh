#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test VIPs on a segment whose nodes have no address in the VIP's subnet: a public IPv4 address among private ones, and
# nodes with a /128.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
cluster_up
tmpdir
VIP=198.51.100.2
on client ip address add 198.51.100.1/29 dev eth0
for n in 1 2 3; do
	on n$n sh -ec "ip -6 address flush dev eth0 scope global; ip address add fd77::$n/128 dev eth0 nodad"
done
cluster_form
long_lease
serves() { [ "$(on client timeout 2 redis-cli -h "$1" ping 2>/dev/null)" = PONG ]; }
has_no_prefix_route() { on "$1" sh -c 'ip route; ip -6 route' | lacks 'proto 77'; }

step "vip add needs the interface, and still detects an address in use"
assert_command 1 'name the interface on its segment' n1 netctl vip add $VIP/29
assert_command 1 'already uses this address' n1 netctl vip add 198.51.100.1/29 dev eth0

step "an interface on another segment, or without an address, is refused"
for n in 1 2 3; do
	on n$n sh -ec 'ip link add side0 type veth peer name side1; ip link set side0 up; ip link set side1 up'
done
assert_command 1 'side0 has no IPv4 address' n1 netctl vip add $VIP/29 dev side0
assert_command 1 'not in a subnet of interface side0' n1 netctl vip add 10.77.0.100/24 dev side0
on n3 ip address add 10.90.0.3/24 dev side0
assert_command 1 'in the subnet of neither' n1 netctl vip add $VIP/29 dev eth0,n3:side0
assert_command 1 'needs --mode tunnel' n1 netctl vip add $VIP/29 dev eth0,n3:side0 --mode front

step "both families work without a default route, in every mode"
on n1 netctl vip add $VIP/29 dev eth0
on n1 netctl vip add $VIP6/64
wait_get n1 vips 'map(.way) | join(" ")' "front front"
redis n1
for mode in auto front tunnel shared; do
	on n1 netctl vip add $VIP/29 dev eth0 --mode $mode
	on n1 netctl vip add $VIP6/64 --mode $mode
	wait_for "an IPv4 answer in mode $mode" 10 serves $VIP
	wait_for "an IPv6 answer in mode $mode" 10 serves $VIP6
done
on n2 ip route get 198.51.100.1 mark 0x68 | has "src $VIP "

step "a connection survives a migration, and the route survives a restart of netd"
session
assert_eq "$(in_session ping)" PONG
on n1 netctl migrate redis-server n2
restart_netd n2
assert_eq "$(in_session ping)" PONG
assert_eq "$(get n1 vips 'map(.state) | join(" ")')" "up up"

step "the routes to the prefixes go with the VIPs"
on n1 netctl vip del $VIP
on n1 netctl vip del $VIP6
wait_for "no route to a prefix" 5 has_no_prefix_route n2

step "the client learns of a new director at once, also for a /32 and in tunnel mode"
for n in n1 n2 n3; do
	on $n ip route add default via 10.77.0.250
done
for mode in front tunnel; do
	on n1 netctl vip add $VIP/32 dev eth0 --mode $mode --publish-all
	wait_for "an answer in mode $mode" 10 serves $VIP
	keep_director
	former=$(front)
	wait_for "the client knows the director" 5 client_knows "$(mac_of "$former")"
	on n1 netctl drain "$former"
	[ "$(front)" != "$former" ] || fail "$former is still the director"
	wait_for "the client knows the new director" 3 client_knows "$(mac_of "$(front)")"
	wait_for "an answer after the takeover" 5 serves $VIP
	on n1 netctl resume "$former"
	on n1 netctl vip del $VIP
done
