#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# layer: wireguard-tools
# Runs wg-quick with a default route on a node that serves a client. The node, the VIP and the client's
# connection must keep working, other traffic must use the tunnel, and the tunnel's peer must reach the VIP
# on both nodes.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease

pings() { on "$1" ping -q -c 1 -W 5 "$2" >/dev/null; }
pong() { [ "$(on "$1" timeout 20 redis-cli -h $VIP PING)" = PONG ]; }
public() { on n1 sh -c "echo $1 | wg pubkey"; }

redis n1
wait_for "the server answers" 20 answers
session
id=$(in_session CLIENT ID)
rules=$(on n1 ip rule)

step "wg-quick up with a default route"
node_key=$(on n1 wg genkey) peer_key=$(on n1 wg genkey)
# The peer's end of the tunnel is in a namespace whose only way out is the tunnel.
on client sh -ec "ip netns add vpn; ip link add wg0 type wireguard; ip link set wg0 netns vpn
	echo $peer_key >/run/key; ip netns exec vpn wg set wg0 listen-port 51820 private-key /run/key peer $(public "$node_key") allowed-ips 0.0.0.0/0
	ip -n vpn addr add 10.66.0.2/24 dev wg0; ip -n vpn addr add 192.0.2.1/32 dev wg0
	ip -n vpn link set wg0 up; ip -n vpn route add default dev wg0"
at_exit "on client ip netns del vpn"
on n1 sh -c 'umask 077; mkdir -p /etc/wireguard; cat >/etc/wireguard/wg0.conf' <<-EOT
	[Interface]
	Address = 10.66.0.1/24
	PrivateKey = $node_key
	[Peer]
	PublicKey = $(public "$peer_key")
	Endpoint = 10.77.0.250:51820
	AllowedIPs = 0.0.0.0/0
EOT
on n1 sh -c '[ -e /dev/fd ] || ln -s /proc/self/fd /dev/fd' # wg-quick needs it, and the guests have no udev
on n1 wg-quick up wg0
on n1 ip rule
flush_neighbours client
for address in 10.77.0.1 $VIP; do
	wait_for "$address answers" 20 pings client $address
done
wait_for "the default route uses the tunnel" 20 pings n1 192.0.2.1
assert_eq "$(in_session CLIENT ID)" "$id"
assert pong n1
assert pong n2

step "the VPN's peer stays connected while the server migrates"
on n1 sh -ec 'sysctl -qw net.ipv4.ip_forward=1
	nft "add table ip vpn; add chain ip vpn out { type nat hook postrouting priority 100; }; add rule ip vpn out iifname wg0 masquerade"'
at_exit "on n1 sh -c 'sysctl -qw net.ipv4.ip_forward=0; nft delete table ip vpn'"
wait_for "netd notices that n1 forwards" 20 on n1 nft list table ip netssi
coproc PEER { on client ip netns exec vpn redis-cli -h $VIP; }
peer_id() { local line; echo CLIENT ID >&"${PEER[1]}"; read -r -t 120 line <&"${PEER[0]}" && echo "$line"; }
peer=$(peer_id)
for node in n2 n1; do
	on n1 netctl migrate redis-server $node
	assert_eq "$(in_session CLIENT ID) $(peer_id)" "$id $peer" "the connections on $node"
done
assert_eq "$(get n1 vips '.[0].state')" up

step "wg-quick down leaves the rules as they were"
on n1 wg-quick down wg0
as_before() { [ "$(on n1 ip rule)" = "$rules" ]; }
wait_for "the rules are as before" 20 as_before
