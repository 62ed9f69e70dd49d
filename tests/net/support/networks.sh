# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers that simulate networks other than a flat segment in the namespace cluster. Use them after
# cluster_up.
#
#   flooding on|off [NODE]      set unknown-unicast flooding to all nodes or to NODE
#   behind_router NODE [MTU]    put node nN behind a router, as 10.78.0.N and fd78::N, with this MTU
#   front [ADDRESS]             print the director of $VIP or ADDRESS, according to $ASK (n1)
#   mac_of NODE                 print the node's MAC address
#   client_knows MAC [ADDRESS]  succeed if the client's neighbour entry for $VIP or ADDRESS is MAC
#   sent_again                  print the retransmissions on the client's connections to $VIP
. "${TEST_TOP:?}/tests/net/lib.sh"

VIP6=fd77::100

flooding()
{
	local node
	for node in ${2:-n1 n2 n3}; do
		cluster segment bridge link set dev "v${node#n}" flood "$1"
	done
}

# The network stack of the bridge's namespace acts as the router.
behind_router()
{
	local number=${1#n} node
	cluster segment bash -euc "
		sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.{all,br0,v$number}.rp_filter=0
		sysctl -qw net.ipv6.conf.{br0,v$number}.{accept_dad,disable_ipv6}=0
		ip link set v$number nomaster
		ip addr add 10.77.0.254/24 dev br0
		ip addr add fd77::254/64 dev br0
		ip addr add 10.78.0.254/24 dev v$number
		ip addr add fd78::254/64 dev v$number
		ip route replace 10.78.0.0/24 dev v$number mtu lock ${2:-1500}"
	on "$1" sh -ec "ip addr flush dev eth0 scope global
		ip addr add 10.78.0.$number/24 dev eth0; ip addr add fd78::$number/64 dev eth0 nodad
		ip route add default via 10.78.0.254; ip route add default via fd78::254"
	for node in n1 n2 n3 client; do
		[ "$node" = "$1" ] || on $node sh -ec 'ip route add default via 10.77.0.254; ip route add default via fd77::254'
	done
}

front() { get "${ASK:-n1}" vips ".[] | select(.addr == \"${1:-$VIP}\").front"; }
mac_of() { printf '52:54:00:77:00:%02x\n' "${1#n}"; }
client_knows() { on client ip neigh show "${2:-$VIP}" | has "lladdr $1 "; }
sent_again() { on client ss -Htin state established dst $VIP | sed -n 's|.* retrans:[0-9]*/\([0-9]*\).*|\1|p' | awk '{n += $1} END {print n + 0}'; }
