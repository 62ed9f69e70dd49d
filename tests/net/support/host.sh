# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers that imitate other software on a node. Use them after cluster_up.
#
#   tcx_first NODE      attach a program that ends the tcx chains of eth0, as Cilium's do
#   tcx_gone NODE       detach it
#   container NODE      create the network namespace `box` behind NODE, masqueraded as Docker does it
#   in_box NODE CMD...  run CMD in that namespace
. "${TEST_TOP:?}/tests/net/support/networks.sh"

tcx_first()
{
	cp -n "$TEST_O/bin/tcx-first" "$NETDIR/share/"
	on "$1" sh -c ': >/run/tcx; setsid /share/tcx-first eth0 >/run/tcx 2>&1 </dev/null &'
	wait_for "the other program is attached" 20 on "$1" grep -q attached /run/tcx
}

tcx_gone() { on "$1" pkill -x tcx-first; }

container()
{
	on "$1" sh -ec '
		ip netns add box
		ip link add box0 type veth peer name eth0 netns box
		ip addr add 172.17.0.1/16 dev box0; ip addr add fd17::1/64 dev box0 nodad; ip link set box0 up
		ip -n box addr add 172.17.0.2/16 dev eth0; ip -n box addr add fd17::2/64 dev eth0 nodad
		ip -n box link set eth0 up
		ip -n box route add default via 172.17.0.1; ip -n box route add default via fd17::1
		sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
		nft "add table inet box; add chain inet box out { type nat hook postrouting priority 100; }
			add rule inet box out iifname box0 masquerade"'
}

in_box() { on "$1" ip netns exec box "${@:2}"; }
