#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test a node behind a router with a smaller path MTU. The node receives packets through the director's
# tunnel and replies directly.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
cluster_up
tmpdir
behind_router n3 1300
cluster_form
on n1 netctl set tunnel plaintext # vm/dip/tunnel.sh tests ESP, which this kernel may lack

step "vip add suggests a mode if a director is needed or the VIP is on no node's network"
assert_fails 1 on n1 netctl vip add $VIP/24 2>"$TMP/err"
has -e '--mode front' <"$TMP/err"
assert_fails 1 on n1 netctl vip add 10.79.0.100/24 --mode front 2>"$TMP/err"
has -e '--mode tunnel' <"$TMP/err"

step "each VIP gets its final director at once, even if that node is slow to expose the VIP"
on n1 netctl vip add $VIP/24 --mode front
on n1 netctl set lease_ms 10000
first=$(get n1 vips '.[0].front') slow=n1
[ "$first" = n2 ] || slow=n2
for node in n1 n2; do
	on $node sh -ec "ip link add slow0 type veth peer name slow1; ip link set slow0 up
		ip address add 10.80.0.${node#n}/24 dev slow0"
done
on "$first" ip link set slow1 up
wait_for "a carrier on $first" 5 on "$first" grep -qx up /sys/class/net/slow0/operstate
# A node publishes its interface only when it has a carrier.
on $slow sh -c 'until ip route show table local | grep -q "^local 10.80.0.100 "; do sleep 0.02; done
	ip link set slow1 up' &
on n1 netctl vip add 10.80.0.100/24 --mode front --force | has "the director is $slow"
wait $!
assert_eq "$(grep -c 'is the director of' "$NETDIR/log/n1/netd.log")" 2 "number of takeovers"
on n1 netctl vip del 10.80.0.100
on n1 netctl vip add $VIP6/64 --mode front
assert_eq "$(get n1 vips 'map("\(.state) \(.front)") | sort | join(" ")')" "up n1 up n2"

head -c 1000000 /dev/urandom >"$NETDIR/share/value"
# there_and_back FROM ADDRESS
there_and_back()
{
	on "$1" sh -ec "timeout 30 redis-cli -h $2 -x set large </share/value >/dev/null
		timeout 30 redis-cli -h $2 get large | head -c 1000000 | cmp - /share/value" || fail "a large value from $1 to $2"
}

step "a connection that migrates to the routed node keeps its MSS, and its packets are fragmented"
redis n1
wait_for "an answer" 5 answers
count_begin -i 5 -c 10
session
assert_eq "$(in_session ping)" PONG
on n1 netctl migrate redis-server n3
assert_eq "$(in_session set long "$(printf %060000d 0)")" OK
assert_eq "$(in_session strlen long)" 60000

step "new connections advertise an MSS that fits the tunnel"
on client ip route flush cache
for address in $VIP:1410 $VIP6:1390; do
	assert_eq "$(on client python3 -c 'import socket, sys
s = socket.create_connection((sys.argv[1], 6379), 20)
print(s.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) + 12)' "${address%:*}")" "${address##*:}" "MSS, with the room of timestamps"
	for from in client n1 n3; do
		there_and_back $from "${address%:*}"
	done
done

step "programs on the routed node connect from the VIP"
on client socat tcp-listen:7000 system:'echo $SOCAT_PEERADDR' &
wait_for "the client listens" 5 on client sh -c 'ss -Hltn | grep -q :7000'
assert_eq "$(on n3 ssi-run --name caller socat -u tcp:10.77.0.250:7000 -)" $VIP

step "a deleted tunnel device is re-created"
on n3 ip link del ssi-front
wait_for "an answer" 5 answers

step "the server migrates back and is reachable from the routed node"
on n1 netctl migrate redis-server n2
there_and_back n3 $VIP
count_end

step "the last node on the VIP's network remains the director when drained"
on n1 netctl drain n1
assert_fails 1 on n1 netctl drain n2 >"$TMP/out"
has 'stays: no other node can be the director' <"$TMP/out"

step "the tunnel device is removed with the last VIP"
on n1 netctl vip del $VIP
on n1 netctl vip del $VIP6
for node in n1 n2 n3; do
	wait_for "no tunnel on $node" 5 on $node test ! -e /sys/class/net/ssi-front
done
