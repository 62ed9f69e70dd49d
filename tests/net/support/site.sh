# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# A site with the properties of a real network, around a cluster. In guests, site_router does not work.
#
#                                        +-- MTU 1400 -- r1 (.251) --+
#   far (10.82.0.2, fd82::2) --- isp ---+                            +-- br0 --- n1, n2 ...
#                          NAT for IPv4  +-- MTU 1400 -- r2 (.252) --+
#
# `isp` and the nodes spread their connections over both routers. The NAT has only SITE_NAT_PORTS source ports. Each node has
# a default-drop firewall with the documented rules, whose connection tracking accepts a connection only from its SYN.
#
#   site_up [N]                     cluster_up, and build the site
#   site_node NODE                  give NODE its routes and firewall again, as after a boot
#   site_form MODE [N]              cluster_form, and add $VIP and $VIP6 in this mode
#   at PLACE CMD...                 run CMD on a node, or in far, isp, r1 or r2
#   site_router r1|r2 up|down       restore or remove a router, and update the others' routes as a routing protocol would
#   site_server PORT                print the command of a server for the clients below
#   site_client NAME PLACE ARG...   start site_traffic.py as a client. With PLACE app@NODE, the client is an application
#   site_progress                   wait until every client has had further answers, and fail at the first error
#   site_clients_end                stop the clients, and fail unless each request was answered correctly
. "${TEST_TOP:?}/tests/net/support/networks.sh"

SITE_NAT_PORTS=${SITE_NAT_PORTS:-256}
_site_clients=() _site_routers=(251 252)

at()
{
	case $1 in
	far | isp | r[12]) on client ip netns exec "$@" ;;
	*) on "$@" ;;
	esac
}

site_up()
{
	local i
	cluster_up "$@"
	_site_nodes=${1:-${NODES:-3}}
	on n1 test -e /proc/sys/net/netfilter/nf_conntrack_count || skip nf_conntrack
	cp "$TEST_TOP/tests/net/support/clients/site_traffic.py" "$NETDIR/share"
	_site_connect_routers
	on client bash -ec "$(declare -f _site_build); _site_build $SITE_NAT_PORTS"
	_site_route_isp
	for ((i = 1; i <= _site_nodes; i++)); do
		site_node "n$i"
	done
	wait_for "a path through the site" 10 at far sh -c 'ping -qc1 -W1 10.77.0.1 && ping -qc1 -W1 fd77::1'
}

# Gives the client a device on the nodes' segment for each router.
_site_connect_routers()
{
	local r
	for r in r1 r2; do
		if [[ $CLUSTER = */vm/cluster ]]; then
			on client ip link add lan$r link eth0 type macvlan
		else
			cluster segment sh -ec "ip link add v$r type veth peer name lan$r netns \$(cat /mnt/client/init)
				ip link set v$r master br0 up"
		fi
	done
}

# Runs on the client.
_site_build()
{
	local ns i
	# address NAMESPACE DEVICE NETWORK HOST MTU
	address() { printf '%s\n' "addr add 10.$3.0.$4/24 dev $2" "addr add fd$3::$4/64 dev $2" "link set dev $2 mtu $5 up" | ip -n "$1" -batch -; }
	for ns in far isp r1 r2; do
		ip netns add $ns
		ip netns exec $ns sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv4.conf.{all,default}.rp_filter=0
		[ $ns = far ] || ip netns exec $ns sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
		ip -n $ns link set lo up
	done
	ip -n far link add eth0 type veth peer name home netns isp
	address far eth0 82 2 1500
	address isp home 82 1 1500
	printf '%s\n' 'route add default via 10.82.0.1' 'route add default via fd82::1' | ip -n far -batch -
	for i in 1 2; do
		ip link set lanr$i netns r$i name lan
		ip -n r$i link add wan type veth peer name tor$i netns isp
		address r$i lan 77 25$i 1500
		address r$i wan 9$i 2 1400
		address isp tor$i 9$i 1 1400
		printf '%s\n' "route add default via 10.9$i.0.1" "route add default via fd9$i::1" | ip -n r$i -batch -
	done
	ip netns exec isp sysctl -qw net.ipv{4,6}.fib_multipath_hash_policy=1
	ip netns exec isp nft "table ip nat { chain out { type nat hook postrouting priority srcnat;
		ip saddr 10.82.0.0/24 meta l4proto { tcp, udp } snat to 10.81.0.1:30000-$((30000 + $1 - 1)); }; }"
}

_site_route_isp()
{
	local hosts=("${_site_routers[@]#25}")
	at isp sh -ec "ip route replace default $(printf 'nexthop via 10.9%s.0.2 ' "${hosts[@]}")
		ip route replace ::/0 $(printf 'nexthop via fd9%s::2 ' "${hosts[@]}")"
}

_site_route_node()
{
	on "$1" sh -ec "ip route replace default $(printf 'nexthop via 10.77.0.%s ' "${_site_routers[@]}")
		ip -6 route replace default $(printf 'nexthop via fd77::%s ' "${_site_routers[@]}")"
}

# Prints the firewall of a node.
site_firewall()
{
	local rules
	rules=$(documented 'nft add rule inet filter input') || fail "docs/how-to/install.md lists no firewall rules"
	cat <<-EOT
		destroy table inet filter
		table inet filter {
			chain input {
				type filter hook input priority 0; policy drop
				iif lo accept
				icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, echo-request } accept
				ct state invalid counter drop
				ct state new tcp flags & (syn | ack | fin | rst) != syn counter drop
				ct state established,related accept
				icmp type echo-request accept
				udp dport 7948 accept
			}
			chain output {
				type filter hook output priority 0
				meta l4proto tcp ct state invalid counter drop
			}
		}
		${rules//nft /}
	EOT
	site_admit 1-32767 "$VIP" "$VIP6"
}

# site_admit PORTS VIP...: print the documented rule for these TCP and UDP ports.
site_admit()
{
	local vip family protocol
	for vip in "${@:2}"; do
		[[ $vip = *:* ]] && family=ip6 || family=ip
		for protocol in tcp udp; do
			documented 'nft add rule inet filter input ip daddr' |
				sed "s/^nft //; s/ip daddr $VIP tcp dport 6379/$family daddr $vip $protocol dport $1/"
		done
	done
}

site_node()
{
	_site_route_node "$1"
	site_firewall | on "$1" nft -f -
	on "$1" sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0 net.ipv{4,6}.fib_multipath_hash_policy=1
}

site_form()
{
	cluster_form "${2:-$_site_nodes}"
	on n1 netctl vip add $VIP/24 --mode "$1"
	on n1 netctl vip add $VIP6/64 --mode "$1"
}

site_router()
{
	local i
	if [ "$2" = up ]; then
		cluster segment ip link set "v$1" master br0
		_site_routers=(251 252)
	else
		cluster segment ip link set "v$1" nomaster
		_site_routers=($((253 - ${1#r})))
	fi
	_site_route_isp
	for ((i = 1; i <= _site_nodes; i++)); do
		_site_route_node "n$i"
	done
}

site_server() { echo python3 -S /share/site_traffic.py serve "$1"; }

site_client()
{
	local command=(python3 -S /share/site_traffic.py ask "/share/$1" "${@:3}")
	rm -f "$NETDIR/share/$1".{stop,state}
	_site_clients+=("$1")
	case $2 in
	app@*) on "${2#app@}" ssi-run --detach --name "$1" "${command[@]}" ;;
	*) at "$2" "${command[@]}" & ;;
	esac
	wait_for "$1 starts" 10 test -s "$NETDIR/share/$1.state"
}

# Print what the nodes and the NAT know about a source port.
_site_snapshot()
{
	local place
	for place in far isp $(seq -f n%g "$_site_nodes"); do
		echo "-- port $1 on $place"
		at "$place" sh -c "ss -Htanoi '( sport = :$1 or dport = :$1 )'; grep 'port=$1 ' /proc/net/nf_conntrack" || :
	done
}

# _site_client_is NAME running|done [ANSWERS]: succeed if the client has that state and more than that many answers.
_site_client_is()
{
	local state answers rest
	read -r state answers rest <"$NETDIR/share/$1.state"
	if [ "$state" = failed ]; then
		[[ ! $rest =~ ^port\ ([0-9]+) ]] || _site_snapshot "${BASH_REMATCH[1]}"
		fail "the client $1 has had $answers answers, and then: $rest"
	fi
	[ "$state" = "$2" ] && [ "$answers" -gt "${3:-0}" ]
}

site_progress()
{
	local name answers
	for name in "${_site_clients[@]}"; do
		read -r _ answers _ <"$NETDIR/share/$name.state"
		wait_for "further answers for $name" 20 _site_client_is "$name" running "$answers"
	done
}

site_clients_end()
{
	local name
	for name in "${_site_clients[@]}"; do
		touch "$NETDIR/share/$name.stop"
	done
	for name in "${_site_clients[@]}"; do
		wait_for "$name has all answers" 40 _site_client_is "$name" 'done'
		echo "$name: $(<"$NETDIR/share/$name.state")"
	done
	_site_clients=()
}
