#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that an application takes the route that `ip route get` shows, and sends from the VIP exactly if that route
# leads to the VIP's network. Each router answers for all remote addresses, with its own number.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/networks.sh"
cluster_up 1
tmpdir
cp "$TEST_TOP/tests/net/support/clients/route_probe.py" "$NETDIR/share"

# router NODE NUMBER NETWORK: configure the namespace rNUMBER, whose interface is `lan`.
router()
{
	on "$1" ip netns exec "r$2" sh -ec "
		sysctl -qw net.ipv6.conf.lan.accept_dad=0 net.ipv6.conf.all.forwarding=1
		ip addr add 10.$3.0.$2/24 dev lan; ip addr add fd$3::$2/64 dev lan; ip addr add fe80::$2/64 dev lan
		ip link set lo up; ip link set lan up
		ip route add local 10.79.0.0/16 dev lo; ip route add local fd79::/16 dev lo"
	on "$1" ip netns exec "r$2" python3 /share/route_probe.py serve "$2" &
	wait_for "router $2 answers" 10 on "$1" ip netns exec "r$2" sh -c 'ss -Huln | grep -q :5600'
}
for number in 251 252; do
	on client sh -ec "ip netns add r$number; ip link add link eth0 name lan netns r$number type macvlan mode bridge"
	router client $number 77
done
on n1 sh -ec 'ip netns add r253; ip link add eth1 type veth peer name lan netns r253
	sysctl -qw net.ipv6.conf.eth1.accept_dad=0 net.ipv6.conf.eth0.accept_ra=1
	ip addr add 10.78.0.1/24 dev eth1; ip addr add fd78::1/64 dev eth1; ip link set eth1 up'
router n1 253 78
cluster_vip 1
long_lease
on n1 netctl vip add $VIP6/64

# Runs each line for both families. An IPv4 address A.B.C.D in a line is fdB:C::D in IPv6.
both()
{
	printf '%s\n' "$@" | on n1 ip -batch -
	printf '%s\n' "$@" | sed -E 's/10\.([0-9]+)\.([0-9]+)\.([0-9]+)/fd\1:\2::\3/g; s,/24,/32,; s/(id |nhid )/\16/; s/group 1\/2/group 61\/62/' |
		on n1 ip -6 -batch -
}

# Prints the lines of the probe that differ from the kernel's own answer.
compare()
{
	local address protocol how router source vip want
	local -A routes=()
	on n1 ssi-run --name probe python3 -S /share/route_probe.py ask "$@" </dev/null >"$TMP/probe"
	[ -s "$TMP/probe" ] || echo "the probe printed nothing"
	while read -r address protocol how router source; do
		[[ $address == *:* ]] && vip=$VIP6 || vip=$VIP
		want=${routes[$address$protocol]:=$(on n1 ip -j route get "$address" ipproto "$protocol" ${HASHED:+from $vip} </dev/null |
			jq -r --arg vip $vip '.[0] | "\(.gateway | sub(".*[.:]"; "")) \(if .dev == "eth1" then .prefsrc else $vip end)"')}
		# IPv6 also hashes the flow label, which the kernel chooses for each socket.
		[[ -z ${HASHED-} || $address != *:* || $router != 25[12] ]] || router=${want% *}
		[ "$router $source" = "$want" ] || echo "$address $protocol $how: router and source are $router $source, not $want"
	done <"$TMP/probe"
}
agrees() { compare "$@" >"$TMP/differences" && [ ! -s "$TMP/differences" ]; }
# check NETWORK...: netd follows a change of the routes after a moment.
check()
{
	local network addresses=()
	for network; do
		[ "$network" = device ] && addresses+=(device) || addresses+=("10.79.$network.9" "fd79:$network::9")
	done
	(wait_for "the application's routes" 5 agrees "${addresses[@]}") || fail "$(cat "$TMP/differences")"
}

step "a gateway, and nested prefixes that alternate between two networks"
both 'route add default via 10.77.0.251' 'route add 10.79.1.0/24 via 10.78.0.253' 'route add 10.79.2.0/24 via 10.78.0.253' \
	'route add 10.79.2.9 via 10.77.0.252'
check 0 1 2
check 0 device

step "a multipath route"
both 'route replace default nexthop via 10.77.0.251 nexthop via 10.77.0.252'
HASHED=1 check 1{0..5}
assert_eq "$(cut -d' ' -f4 "$TMP/probe" | sort -u | xargs)" "251 252" "the routers in use"
both 'route replace default via 10.77.0.251'

step "a policy rule that leads to the VIP's network, and one that leads elsewhere"
both 'route add default via 10.77.0.252 table 10' 'route add default via 10.78.0.253 table 11' \
	'rule add to 10.79.1.0/24 lookup 10' 'rule add to 10.79.3.0/24 lookup 11'
check 0 1 3

step "thousands of routes need no copies"
for i in $(seq "$(by_size 20 200 200)"); do
	printf "route add 11.$i.%d.0/24 via 10.77.0.252\n" {1..250}
done | on n1 ip -batch -
both 'route add 10.79.4.0/24 via 10.78.0.253'
check 0 4
[ "$(on n1 ip route show table all proto 77 | wc -l)" -lt 60 ] || fail "netd has copied routes"
assert_eq "$(get n1 status '.[0].datapath | has("note")')" false
full || exit 0

step "a rule for one user takes priority, and status notes its cost"
both 'rule del to 10.79.1.0/24 lookup 10' "rule add uidrange $(id -u daemon)-$(id -u daemon) lookup 11"
wait_get n1 status '.[0].datapath | has("note")' true
check 0 1
on n1 ssi-run --name other setpriv --reuid daemon python3 -S /share/route_probe.py ask 10.79.0.9 fd79::9 </dev/null >"$TMP/probe"
assert_eq "$(cut -d' ' -f4- "$TMP/probe" | sort -u | xargs)" "253 10.78.0.1 253 fd78::1"
both "rule del uidrange $(id -u daemon)-$(id -u daemon) lookup 11" 'rule del to 10.79.3.0/24 lookup 11'
wait_get n1 status '.[0].datapath | has("note")' false

for compat in 1 0; do
	step "next-hop objects with nexthop_compat_mode=$compat"
	on n1 sysctl -qw net.ipv4.nexthop_compat_mode=$compat
	both 'nexthop add id 1 via 10.77.0.251 dev eth0' 'nexthop add id 2 via 10.77.0.252 dev eth0' 'nexthop add id 4 via 10.78.0.253 dev eth1'
	on n1 sh -ec 'ip nexthop add id 3 group 1/2; ip nexthop add id 63 group 61/62'
	both 'route replace 10.79.1.0/24 nhid 3' 'route add 10.79.5.0/24 nhid 4'
	HASHED=1 check 1
	check 5
	both 'nexthop replace id 4 via 10.77.0.252 dev eth0'
	check 5
	on n1 ip nexthop flush
done
on n1 sysctl -qw net.ipv4.nexthop_compat_mode=1

step "routes with equal metrics keep their order through unrelated events"
on n1 sh -ec 'ip route append default via 10.77.0.252; ip route prepend default via 10.77.0.252 proto static'
for i in 1 2 3; do
	on n1 ip link add box$i type veth peer name inner$i
	check 0
done

step "advertised routers with preferences, and a route that expires"
on n1 ip -6 route del default
advertise()
{
	on client ip netns exec "r$1" python3 -c 'import socket, struct, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
lan = socket.if_nametoindex("lan")
s.bind(("fe80::" + sys.argv[1], 0, 0, lan))
s.sendto(struct.pack("!BBHBBHII", 134, 0, 0, 64, int(sys.argv[2]) << 3, int(sys.argv[3]), 0, 0), ("ff02::1", 0, 0, lan))' "$@"
}
uses() { on n1 ip route get fd79::9 | has "via fe80::$1 "; }
advertise 251 3 1800
advertise 252 1 1800
wait_for "the preferred router" 5 uses 252
for i in 4 5; do
	on n1 ip link add box$i type veth peer name inner$i
	check 0
done
advertise 252 1 2
wait_for "the expiry" 10 uses 251
check 0

step "a route's attributes apply from the first packet"
both 'route add 10.79.6.0/24 via 10.77.0.251 advmss 1111 hoplimit 7 mtu 1300'
on client ip netns exec r251 nft -f - <<-EOT
	table inet seen {
		counter wrong {}
		chain in {
			type filter hook prerouting priority 0;
			ip daddr 10.79.6.9 tcp flags syn ip ttl 7 tcp option maxseg size 1111 accept
			ip6 daddr fd79:6::9 tcp flags syn ip6 hoplimit 7 tcp option maxseg size 1111 accept
			ip daddr 10.79.6.9 tcp flags syn counter name wrong
			ip6 daddr fd79:6::9 tcp flags syn counter name wrong
			ip daddr 10.79.6.9 meta l4proto udp ip ttl != 7 counter name wrong
		}
	}
EOT
check 6
assert_eq "$(on client ip netns exec r251 nft -j list counter inet seen wrong | jq '.nftables[1].counter.packets')" 0
on n1 ssi-run --name large python3 /share/route_probe.py large fd79:6::9 </dev/null

step "without a route, an application gets the same error as other programs"
both 'route add unreachable 10.79.7.0/24'
fails_alike()
{
	[ "$(on n1 ssi-run --name probe python3 /share/route_probe.py ask 10.79.7.9 fd79:7::9 </dev/null)" = \
		"$(on n1 python3 /share/route_probe.py ask 10.79.7.9 fd79:7::9)" ]
}
wait_for "the same errors" 5 fails_alike

step "the routes follow the node without netd, and after its restart"
cluster netd n1 stop
on n1 ip route del default via 10.77.0.252 proto static
cluster netd n1 start
wait_get n1 vips 'all(.state == "up")' true 20
check 0 4

step "the node prefers a second NIC on the VIP's subnet"
cluster segment bash -ec 'ip link add w1 type veth peer name eth2 netns "$(cat /mnt/n1/init)"; ip link set w1 master br0 up'
on n1 sh -ec 'sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0 net.ipv6.conf.eth2.accept_dad=0
	ip addr add 10.77.0.11/24 dev eth2; ip addr add fd77::11/64 dev eth2; ip link set eth2 up'
both 'route add 10.79.8.0/24 via 10.77.0.252 dev eth2'
for i in 1 2; do
	check 8
	flush_neighbours n1 dev eth2
done
on client ip -n r252 neigh show $VIP | lacks "$(on n1 cat /sys/class/net/eth2/address)" || fail "the router sends the VIP's packets to eth2"

step "with a strict reverse path filter, that NIC keeps its own address"
on n1 sysctl -qw net.ipv4.conf.eth0.rp_filter=1
has_own_address()
{
	[ "$(on n1 ssi-run --name probe python3 /share/route_probe.py ask 10.79.8.9 </dev/null | cut -d' ' -f4- | sort -u)" = "252 10.77.0.11" ]
}
has_default() { [ "$(on n1 sysctl -n net.ipv4.conf.eth2.arp_announce)" = 0 ]; }
wait_for "the former arp_announce" 5 has_default
wait_for "replies to the NIC's address" 5 has_own_address
