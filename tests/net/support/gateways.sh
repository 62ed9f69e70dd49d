# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Routers on the segment of the namespace cluster. Use these helpers after cluster_up.
#
#   gateway N          add the router gN, as 10.77.0.20N, fd77::20N and fe80::20N. The host behind it has the
#                      addresses 10.8N.0.2 and fd8N::2
#   in_gateway N CMD...
#   behind N CMD...    run CMD on the router, or on that host
#   sends_only_to N NODE
#                      the switch delivers the router's IP packets for a shared MAC only to NODE
#   way_of ADDRESS     print the way and its reason
. "${TEST_TOP:?}/tests/net/support/networks.sh"

in_gateway() { on client ip netns exec "g$1" "${@:2}"; }
behind() { on client ip netns exec "h$1" "${@:2}"; }

gateway()
{
	on client sh -ec "ip netns add g$1; ip netns add h$1
		ip link add port$1 type veth peer name eth0 netns g$1
		ip -n g$1 link add eth1 type veth peer name eth0 netns h$1
		ip netns exec g$1 sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.eth0.accept_dad=0 \
			net.ipv6.conf.eth1.accept_dad=0
		printf '%s\n' 'link set eth0 up' 'link set eth1 up' 'addr add 10.77.0.20$1/24 dev eth0' 'addr add 10.8$1.0.1/24 dev eth1' \
			'addr add fd77::20$1/64 dev eth0' 'addr add fe80::20$1/64 dev eth0' 'addr add fd8$1::1/64 dev eth1' | ip -n g$1 -batch -
		printf '%s\n' 'link set eth0 up' 'addr add 10.8$1.0.2/24 dev eth0' 'addr add fd8$1::2/64 dev eth0 nodad' \
			'route add default via 10.8$1.0.1' 'route add default via fd8$1::1' | ip -n h$1 -batch -"
	# shellcheck disable=SC2016
	cluster segment bash -ec 'nsenter -t "$(cat /mnt/client/init)" -n ip link set "$0" netns /proc/self/fd/8 8</proc/self/ns/net
		ip link set "$0" master br0 up' "port$1"
}

sends_only_to()
{
	cluster segment nft -f - <<-EOT
		table bridge gateway$1 {
			chain out {
				type filter hook forward priority 0;
				iifname port$1 ip daddr $VIP ether daddr != 52:54:00:77:00:00/40 oifname != v${2#n} drop
				iifname port$1 ip6 daddr $VIP6 ether daddr != 52:54:00:77:00:00/40 oifname != v${2#n} drop
			}
		}
	EOT
}

way_of() { get n1 vips ".[] | select(.addr == \"$1\") | \"\(.way): \(.why)\""; }
