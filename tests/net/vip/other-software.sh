#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that nodes and VIPs work beside the routing rules, tc programs, packet marks, sysctls and containers
# of other software.
. "${TEST_TOP:?}/tests/net/support/host.sh"
cluster_up 2
if full; then
	step "Docker Swarm's port is reported, and another one works"
	for n in n1 n2; do
		on $n redis-server --port 7946 --save '' --daemonize yes >/dev/null
		wait_for "the port is taken" 20 on $n redis-cli -p 7946 PING
	done
	assert_match "$(on n1 netctl init 2>&1 || :)" '7946.*in use'
	for n in n1 n2; do
		on $n sh -c 'echo "port = 7950" >>/etc/netssi/netd.conf'
		cluster netd $n stop
		cluster netd $n start
	done
	on n1 netctl init
	on n1 netctl token | on n2 netctl join 10.77.0.1:7950 --token-file -
else
	cluster_form 2
fi
long_lease
tmpdir

pong() { [ "$(on "$1" timeout 2 redis-cli -h "${2:-$VIP}" PING 2>/dev/null)" = PONG ]; }
pings() { on "$1" ping -q -c 1 -W 1 "$2" >/dev/null; }
rules() { on "$1" ip "${2:--4}" rule | tr '\t' ' '; }
ours_second() { rules "$1" | sed -n 2p | has "to $VIP iif eth0 lookup local"; }
forget() { flush_neighbours client; }

step "a VIP is added beside a source rule, tcx programs, arp_ignore and kube-proxy's masquerade rule"
on n1 sh -ec 'ip route add default via 10.77.0.250 table 5; ip rule add pref 100 from 10.77.0.1 lookup 5
	ip route add 10.77.0.0/24 dev eth0 table 5'
before=$(rules n1)
for n in n1 n2; do
	tcx_first $n
	on $n sysctl -qw net.ipv4.conf.all.arp_ignore="${n#n}"
	on $n nft 'add table ip kube; add chain ip kube out { type nat hook postrouting priority 100; }
		add rule ip kube out meta mark & 0xffffdf80 != 0 masquerade'
done
on n1 netctl vip add $VIP/24 --mode shared
on n1 netctl vip add $VIP6/64 --mode shared
redis n2
wait_for "the server answers" 20 answers
for n in n1 n2; do
	on client arping -c 1 -w 20 -I eth0 $VIP >/dev/null
	on $n ip addr show dev eth0 | has "inet $VIP/32 scope host"
done
wait_for "n1 reaches its own address" 20 on n1 ping -q -c 1 -W 1 -I 10.77.0.1 10.77.0.1

step "applications keep the VIP as their source address"
on client redis-server --port 6390 --protected-mode no --save '' --daemonize yes >/dev/null
from_vip() { on n2 ssi-run redis-cli -h 10.77.0.250 -p 6390 CLIENT INFO | has " addr=$VIP:"; }
wait_for "the server sees the VIP" 20 from_vip

step "rules without a preference keep their order and cut nothing off"
on n2 sh -ec 'ip link add wg0 type veth peer name wg1; ip link set wg0 up; ip link set wg1 up
	ip route add default dev wg0 table 51820
	ip rule add not fwmark 51820 table 51820; ip rule add table main suppress_prefixlength 0'
wait_for "the VIP's rules come first" 20 ours_second n2
assert_match "$(rules n2 | tr '\n' ' ')" '^0: not from all to 10.77.0.100 lookup local.*suppress_prefixlength.*51820'
forget
for address in 10.77.0.2 $VIP; do
	wait_for "$address answers" 20 pings client $address
done
for n in client n1 n2; do
	wait_for "$n reaches the server" 20 pong $n
done
on n2 sh -ec 'ip rule del table 51820; ip rule del table main suppress_prefixlength 0'

step "a container reaches a server on either node, and stays connected through migrations"
container n1
exempt() { [ "$(on n1 nft list ruleset | grep -c notrack)" = 2 ]; }
wait_for "netd notices that n1 forwards" 20 exempt
wait_for "the container reaches the IPv6 VIP" 20 in_box n1 timeout 2 redis-cli -h $VIP6 PING
coproc SESSION { in_box n1 redis-cli -h $VIP; }
id=$(in_session CLIENT ID)
cat >"$NETDIR/share/echo.py" <<'END'
import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
if len(sys.argv) == 1:
    s.bind(("", 5353))
    while True:
        s.sendto(*s.recvfrom(99))
for address in sys.argv[1:]:
    s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
    s.settimeout(1)
    s.connect((address, 5353))
    s.send(b"?")
    s.recv(9)
END
for n in n1 n2; do
	on n1 netctl migrate redis-server $n
	assert_eq "$(in_session CLIENT ID)" "$id" "the container's connection after the migration to $n"
	assert_eq "$(in_box n1 timeout 20 redis-cli -h $VIP6 PING)" PONG
done

step "a UDP server answers clients on its own node from the address that they sent to"
on n1 ssi-run --detach --name echo python3 /share/echo.py
wait_for "n1 is answered" 20 on n1 python3 /share/echo.py $VIP $VIP6 10.77.0.1 127.0.0.1
wait_for "the container is answered" 20 in_box n1 python3 /share/echo.py $VIP $VIP6

if full; then
	step "the nftables table returns after a flush"
	on n1 sh -c 'nft list ruleset >/run/saved; nft flush ruleset; nft -f /run/saved; nft flush ruleset' 2>&1 | lacks .
	wait_for "the table is back" 20 exempt

	step "a firewall that accepts by ct state admits the node's programs, and containers with one more state"
	on n1 netctl migrate redis-server n1
	container_rules=$(on n1 cat /run/saved | sed -n '/^table inet box/,/^}/p')
	on n1 nft -f - <<<"$container_rules
		table inet strict {
			chain in {
				type filter hook input priority 0
				ct state established,related accept; tcp dport 6379 ct state new accept; tcp dport 6379 drop
			}
		}"
	for address in $VIP $VIP6; do
		wait_for "n1 reaches $address" 20 pong n1 $address
	done
	on n1 nft insert rule inet strict in tcp dport 6379 ct state untracked accept
	for address in $VIP $VIP6; do
		assert_eq "$(in_box n1 timeout 20 redis-cli -h $address PING)" PONG
	done
	on n1 nft delete table inet strict
	on n1 netctl migrate redis-server n2

	step "the address for arp_ignore follows the VIP to another interface"
	holders() { [ "$(on n1 ip -o addr show to $VIP/32 | awk '{ print $2 }' | xargs)" = "$1" ]; }
	on n1 sh -ec 'ip link add alt0 type veth peer name alt1; ip link set alt0 up; ip link set alt1 up
		ip addr add 10.77.0.101/28 dev alt0'
	wait_for "only alt0 has the address" 20 holders alt0
	on n1 ip link del alt0
	wait_for "only eth0 has the address" 20 holders eth0

	step "a restarted netd gets ahead of a program that was attached before its own"
	tcx_gone n2
	tcx_first n2
	on n2 netctl check | tr -s ' \n' ' ' | has 'warn tc the BPF program other .* on eth0'
	cluster netd n2 stop
	cluster netd n2 start
	wait_for "the server answers" 20 answers

	step "two VIPs on either side of the node's address"
	on n1 ip addr add 10.77.0.150/24 dev eth0
	on n1 netctl vip add 10.77.0.200/24 --mode shared
	on n1 ip rule add table main suppress_prefixlength 0
	forget
	for address in 10.77.0.1 10.77.0.150 10.77.0.200 $VIP; do
		wait_for "$address answers" 20 pings client $address
	done
	on n1 ip rule del table main suppress_prefixlength 0
	on n1 netctl vip del 10.77.0.200

	step "a VIP that a cloud agent has added to the interface can change its mode, and follows a new MAC"
	on n1 ip addr add $VIP/24 dev eth0
	on n1 netctl vip add $VIP/24 --mode front
	on n1 ip addr del $VIP/24 dev eth0
	wait_for "the server answers" 20 answers
	quiet() { ! on client timeout 2 tcpdump -qnc 1 -i eth0 "arp src host $VIP and ether broadcast" &>/dev/null; }
	wait_for "the announcements are over" 20 quiet
	director=$(front)
	cluster capture start
	on "$director" ip link set eth0 address 52:54:00:77:01:99
	# The second announcement is a reply, which Linux accepts only if both of its MACs are equal.
	announced() { tcpdump -nr "$NETDIR/capture.pcap" 'arp[6:2] = 2 and arp[10:4] = 0x00770199 and arp[20:4] = 0x00770199' 2>/dev/null | has .; }
	wait_for "the new MAC is announced" 20 announced
	wait_for "the client knows it" 20 client_knows 52:54:00:77:01:99

	step "a rule for table local that other software has moved stays where it is"
	on n2 sh -ec 'ip -6 rule add pref 100 table local protocol kernel; ip -6 rule del pref 0; ip -6 rule add pref 9 fwmark 0x200 table 2004'
	wait_for "the IPv6 VIP works" 20 pong n2 $VIP6
	on n1 netctl vip del $VIP6
	theirs() { [ "$(rules n2 -6 | cut -d: -f1 | xargs)" = "9 100 32766" ]; }
	wait_for "only their rules remain" 20 theirs
fi

step "vip del restores the rules and removes the address and the nftables table"
full || on n1 netctl vip del $VIP6
on n1 netctl vip del $VIP
clean() { [ "$(rules n1)" = "$before" ] && on n1 sh -c 'ip addr; nft list tables' | lacks netssi; }
wait_for "nothing is left" 20 clean

if full; then
	step "a rule at preference 0 is reported instead of being put ahead of table local"
	on n2 ip rule add pref 0 table main
	on n1 netctl vip add $VIP/24 --mode shared >"$TMP/out" 2>&1 || :
	has 'a routing rule at preference 0' <"$TMP/out"
	assert pings client 10.77.0.2

	step "table local stays ahead of a later rule at preference 0 while VIPs come and go"
	on n2 ip rule del pref 0 table main
	wait_for "the VIP's rules are installed" 20 ours_second n2
	on n1 netctl vip add 10.77.0.103/24 --mode shared
	on n2 ip rule add pref 0 to 10.77.0.2 blackhole
	local_first() { assert_match "$(rules n2 | sed -n 1p)" 'lookup local'; }
	on n1 netctl vip add 10.77.0.200/24 --mode shared >"$TMP/out" 2>&1 || :
	has 'a routing rule at preference 0' <"$TMP/out"
	local_first
	without() { rules n2 | lacks -F "to $1 iif"; }
	for address in 10.77.0.200 10.77.0.103 $VIP; do
		on n1 netctl vip del $address
		wait_for "the rules of $address are gone" 20 without $address
		local_first
	done
	on n2 ip addr add 10.77.0.102/24 dev eth0
	wait_for "an address between the former VIPs answers" 20 pings client 10.77.0.102
	on n2 ip rule del pref 0 to 10.77.0.2 blackhole
	kernels() { [ "$(rules n2 | cut -d' ' -f2- | xargs)" = "from all lookup local from all lookup main from all lookup default" ]; }
	wait_for "only the kernel's rules remain" 20 kernels
fi
