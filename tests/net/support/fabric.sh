# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# A routed data centre around the namespace cluster: two racks behind two spine routers.
#
#                                          +-- s1 --+-- br0 --- n1, n2   one subnet, 10.77.0.N
#   client (10.82.0.2) -- MTU 1300 -- edge +        X
#                                          +-- s2 --+-- up1, up2 of n3 and n4, with 10.78.0.N on lo
#
# The routes between the nodes are static. The spines' routes to $VIP and $VIP6 come from fabric_send_to or from BGP.
#
#   fabric_up                       cluster_up with four nodes, and build the network
#   fabric_node NODE                connect NODE again, as after a boot
#   fabric_form                     form the cluster, and add both VIPs in the mode routed
#   fabric_send_to NODE...          give the spines static routes that spread the VIPs over these nodes
#   fabric_bgp [NODE]               start the routing daemons, or that of NODE: BIRD on n1 and n3, and FRR on n2 and n4
#   fabric_spine s1|s2 up|down      restore or remove a spine, and update the static routes as a routing protocol would
#   fabric_uplink NODE 1|2 up|down  the same for an uplink of n3 or n4
#   spine_sends_to SPINE NODE...    succeed if the spine spreads both VIPs over exactly these nodes
#   has_metric NODE METRIC          succeed if NODE's routes to both VIPs have this metric; "" means that it has none
#
# The clients of site.sh work too.
. "${TEST_TOP:?}/tests/net/support/site.sh"
. "$TEST_TOP/tests/net/support/bgp.sh"

VIP=203.0.113.10 VIP6=2001:db8:f::10
_spines=(1 2)

at()
{
	case $1 in
	edge | s[12]) on client ip netns exec "$@" ;;
	*) on "$@" ;;
	esac
}

# _node_at N SPINE 4|6 and _spine_at N SPINE 4|6 print the two ends of the link between a node and a spine.
_node_at() { case $1$3 in [12]4) echo "10.77.0.$1" ;; [12]6) echo "fd77::$1" ;; ?4) echo "10.10$2.$1.2" ;; *) echo "fd0$2:$1::2" ;; esac; }
_spine_at() { case $1$3 in [12]4) echo "10.77.0.25$2" ;; [12]6) echo "fd77::25$2" ;; ?4) echo "10.10$2.$1.1" ;; *) echo "fd0$2:$1::1" ;; esac; }

# Runs on the client.
_fabric_build()
{
	local ns s
	ip link set eth0 down
	for ns in edge s1 s2; do
		ip netns add $ns
		ip netns exec $ns sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv4.conf.{all,default}.{rp_filter,send_redirects}=0 \
			net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv{4,6}.fib_multipath_hash_policy=1
	done
	# A hash of its own keeps each router from repeating the previous router's choice.
	ip netns exec edge sysctl -qw net.ipv{4,6}.fib_multipath_hash_policy=3 net.ipv{4,6}.fib_multipath_hash_fields=0x17
	for s in s1 s2; do
		ip netns exec $s sysctl -qw net.ipv{4,6}.fib_multipath_hash_policy=3 net.ipv{4,6}.fib_multipath_hash_fields=0x37
	done
	ip -batch - <<-EOT
		link add wan up type veth peer name home netns edge
		addr add 10.82.0.2/24 dev wan
		addr add fd82::2/64 dev wan nodad
		route add default via 10.82.0.1
		route add default via fd82::1
	EOT
	ip -n edge -batch - <<-EOT
		link set home up
		addr add 10.82.0.1/24 dev home
		addr add fd82::1/64 dev home
		route add 10.82.0.2 dev home mtu lock 1300
		route add fd82::2 dev home mtu lock 1300
	EOT
	for s in 1 2; do
		ip link set lans$s netns s$s name lan
		ip -n edge -batch - <<-EOT
			link add s$s up type veth peer name wan netns s$s
			addr add 10.9$s.0.1/24 dev s$s
			addr add fd9$s::1/64 dev s$s
		EOT
		ip -n s$s -batch - <<-EOT
			link set lo up
			link set lan up
			link set wan up
			addr add 10.77.0.25$s/24 dev lan
			addr add fd77::25$s/64 dev lan
			addr add 10.9$s.0.2/24 dev wan
			addr add fd9$s::2/64 dev wan
			route add 10.82.0.0/24 via 10.9$s.0.1
			route add fd82::/64 via fd9$s::1
			route add 10.78.0.0/24 via 10.77.0.25$((3 - s))
		EOT
	done
}

_route_edge()
{
	at edge ip -batch - <<-EOT
		route replace default $(printf 'nexthop via 10.9%s.0.2 ' "${_spines[@]}")
		route replace ::/0 $(printf 'nexthop via fd9%s::2 ' "${_spines[@]}")
	EOT
}

# _route_node N SPINE...
_route_node()
{
	local s hops4='' hops6='' from=''
	for s in "${@:2}"; do
		hops4+=" nexthop via $(_spine_at "$1" "$s" 4)" hops6+=" nexthop via $(_spine_at "$1" "$s" 6)"
	done
	[ "$1" -le 2 ] || from="src 10.78.0.$1"
	printf '%s\n' "route replace default $from $hops4" "route replace ::/0 $hops6" | on "n$1" ip -batch -
}

_raise_spine_port()
{
	at "s$2" ip -batch - <<-EOT
		link set n$1 up
		addr replace $(_spine_at "$1" "$2" 4)/30 dev n$1
		addr replace $(_spine_at "$1" "$2" 6)/64 dev n$1
		route replace 10.78.0.$1 via $(_node_at "$1" "$2" 4)
	EOT
}

fabric_node()
{
	local n=${1#n} s
	on "$1" sysctl -qw net.ipv{4,6}.fib_multipath_hash_policy=1 net.ipv4.conf.all.rp_filter=1
	if [ "$n" -gt 2 ]; then
		printf '%s\n' 'addr flush dev eth0' 'link set eth0 down' "addr add 10.78.0.$n/32 dev lo" "addr add fd78::$n/128 dev lo" |
			on "$1" ip -batch -
		for s in 1 2; do
			on client sh -c "ip -n s$s link del $1 2>/dev/null || :"
			cluster segment sh -c "ip link add up$s netns \$(cat /mnt/$1/init) type veth peer name $1s$s netns \$(cat /mnt/client/init)"
			on client ip link set "$1s$s" netns s$s name "$1"
			_raise_spine_port "$n" $s
			printf '%s\n' "link set up$s up" "addr add $(_node_at "$n" $s 4)/30 dev up$s" "addr add $(_node_at "$n" $s 6)/64 dev up$s" |
				on "$1" ip -batch -
		done
	fi
	_route_node "$n" "${_spines[@]}"
}

fabric_up()
{
	local node
	cluster_up 4
	_site_nodes=4
	cp "$TEST_TOP/tests/net/support/clients/site_traffic.py" "$NETDIR/share"
	# shellcheck disable=SC2016
	cluster segment bash -ec 'for s in s1 s2; do
		ip link add v$s type veth peer name lan$s netns "$(cat /mnt/client/init)"
		ip link set v$s master br0 up
	done'
	on client bash -ec "$(declare -f _fabric_build); _fabric_build"
	_route_edge
	for node in n1 n2 n3 n4; do
		fabric_node $node
	done
}

fabric_form()
{
	cluster_form 2
	on n1 netctl token | on n3 netctl join 10.77.0.1 --addr 10.78.0.3 --token-file -
	on n1 netctl token | on n4 netctl join 10.77.0.1 --addr 10.78.0.4 --token-file -
	wait_get n1 nodes 'map(select(.state == "up")) | length' 4 20
	on n1 netctl vip add $VIP/32 --mode routed
	on n1 netctl vip add $VIP6/128 --mode routed
}

fabric_send_to()
{
	local s node hops4 hops6
	for s in 1 2; do
		hops4='' hops6=''
		for node; do
			hops4+=" nexthop via $(_node_at "${node#n}" $s 4)" hops6+=" nexthop via $(_node_at "${node#n}" $s 6)"
		done
		printf '%s\n' "route replace $VIP $hops4" "route replace $VIP6 $hops6" | at s$s ip -batch -
	done
}

# The daemons run at real-time priority, so that a busy machine does not end their BFD sessions.
fabric_bgp()
{
	local n=${1-} s file=frr.conf
	if [ -z "$n" ]; then
		for s in 1 2; do
			# shellcheck disable=SC2046
			bgp_router_config $s $(for n in 1 2 3 4; do _node_at "$n" $s 4 && _node_at "$n" $s 6; done) >"$NETDIR/share/s$s.conf"
			at s$s chrt -r 1 bird -c /share/s$s.conf -s /run/s$s.ctl
		done
		for n in n1 n2 n3 n4; do
			fabric_bgp $n
		done
		return
	fi
	n=${n#n}
	((n % 2 == 0)) || file=bird.conf
	bgp_node_config $file "10.0.0.$n" "$(_spine_at "$n" 1 4)" "$(_spine_at "$n" 2 4)" "$(_spine_at "$n" 1 6)" "$(_spine_at "$n" 2 6)" \
		>"$NETDIR/share/n$n.conf"
	if [ $file = bird.conf ]; then
		on "n$n" chrt -r 1 bird -c "/share/n$n.conf" -s /run/bird.ctl
		return
	fi
	on "n$n" sh -ec "install -d -o frr -g frr /run/frr
		for daemon in mgmtd zebra bfdd bgpd; do chrt -r 1 /usr/lib/frr/\$daemon -d -F datacenter -P 0 >>/var/log/node/frr.log 2>&1; done
		vtysh -f /share/n$n.conf"
}

fabric_spine()
{
	local s=${1#s} n
	if [ "$2" = up ]; then
		cluster segment ip link set "v$1" master br0
		_raise_spine_port 3 "$s"
		_raise_spine_port 4 "$s"
		_spines=(1 2)
	else
		cluster segment ip link set "v$1" nomaster
		printf 'link set %s down\n' n3 n4 | at "$1" ip -batch -
		_spines=($((3 - s)))
	fi
	_route_edge
	for n in 1 2 3 4; do
		_route_node $n "${_spines[@]}"
	done
}

fabric_uplink()
{
	if [ "$3" = up ]; then
		on "$1" sh -ec "ip link set up$2 up; ip addr replace $(_node_at "${1#n}" "$2" 6)/64 dev up$2"
		_raise_spine_port "${1#n}" "$2"
		_route_node "${1#n}" 1 2
	else
		on "$1" ip link set "up$2" down
		at "s$2" ip link set "$1" down
		_route_node "${1#n}" $((3 - $2))
	fi
}

spine_sends_to()
{
	local node family vip
	for family in 4 6; do
		vip=$VIP
		[ $family = 4 ] || vip=$VIP6
		[ "$(at "$1" ip -$family route show $vip | grep -o 'via [^ ]*' | sort)" = \
			"$(for node in "${@:2}"; do echo "via $(_node_at "${node#n}" "${1#s}" $family)"; done | sort)" ] || return 1
	done
}

has_metric()
{
	[ "$(on "$1" ip route show table all proto 77 type blackhole | awk '/table 7949/ { for (i = 1; i < NF; i++) if ($i == "metric") print $2, $(i + 1) }')" = \
		"${2:+$VIP $2$'\n'$VIP6 $2}" ]
}
