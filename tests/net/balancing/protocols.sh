#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test load-balanced ports with IPv6, UDP, idle connections, health checks and client affinity, and test the
# limit on the number of such ports.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
. "$TEST_TOP/tests/net/support/shared.sh"
VIP6=fd77::100
on n1 netctl vip add $VIP6/64
for node in n1 n2 n3; do wait_get $node vips 'length' 2 20; done
end_all()
{
	local app
	for app in $(get n1 apps '.[].app'); do on n1 netctl signal "$app" KILL; done
	wait_get n1 ports '[.[] | select(.port == 8000)] | length' 0 20
}

step "TCP and UDP are load-balanced over IPv4 and IPv6"
UDP="$VIP $VIP6"
serve n1
shares n1:100
for address in $VIP $VIP6; do wait_for "n1 at $address" 10 clients_say n1 hold "$address"; done
serve n2
serve n3 --health 'test ! -e /tmp/ill' --health-interval 200ms --health-failures 100
shares "n1:33 n2:33 n3:33"
for address in $VIP $VIP6; do
	wait_for "datagrams to $address for all" 10 clients_say "n1 n2 n3" who_udp "$address"
	assert_eq "$(clients hold "$address")" "n1 n2 n3"
done

step "a backend that fails its health check gets no new clients but keeps its connections"
on n3 touch /tmp/ill
shares "n1:50 n2:50 n3:0"
wait_for "n3 to have no new clients" 10 clients_say "n1 n2" who $VIP6
wait_for "n3 to get no datagrams" 10 clients_say "n1 n2" who_udp $VIP
assert_eq "$(clients check)" "on: n1 n2 n3"
on n3 rm /tmp/ill
shares "n1:33 n2:33 n3:33"

step "idle connections survive when a backend forgets its former hash buckets (share_forget_ms)"
on n1 netctl weight web@n1 0
shares "n1:0 n2:50 n3:50"
# Count how many of 30 unused client ports would need a socket lookup. The connections of n1 occupy one
# eighth of the hash buckets.
looks()
{
	local port
	for port in $(seq 1001 1030); do
		get n1 "explain 10.77.0.250:$port $VIP:8000" '.[0].nodes[].verdict'
	done | grep -c LOOK || :
}
few_look() { [ "$(looks)" -le 12 ]; }
assert_fails 1 few_look
on n1 netctl set share_forget_ms 1000
wait_for "n1 forgets its former hash buckets" 30 few_look
assert_eq "$(clients check)" "on: n1 n2 n3"
assert_eq "$(get n2 "explain 10.77.0.250:$(clients port_of n1) $VIP:8000" '.[0] | "\(.node) \(.app)"')" "n1 web@n1"
clients release
end_all

step "--affinity client sends all connections of a client to one backend and spreads the clients"
UDP=
for node in n1 n2 n3; do serve $node --affinity client; done
shares "n1:33 n2:33 n3:33"
on client sh -c 'for i in $(seq 201 230); do ip addr add 10.77.0.$i/24 dev eth0; done'
spread()
{
	local i
	for i in $(seq 201 230); do clients who $VIP "10.77.0.$i"; done | sort -u | paste -sd, | has -x n1,n2,n3
}
wait_for "one server for each client" 20 spread
end_all

step "a 65th load-balanced port is refused, both for a program and for netctl port add"
on n1 netctl port add $VIP:9001-9063 node n1 --share
on n2 ssi-run --detach --share --name last socat TCP4-LISTEN:9064,fork /dev/null
shares n2:100 9064
for detach in --detach ''; do # This server is slow to start, and does not notice that its socket was closed.
	rc=0
	said=$(on n2 ssi-run $detach --share --name over python3 -c 'import socket, time
time.sleep(0.3)
try: s = socket.create_server(("", 9065))
finally: time.sleep(1000)' 2>&1 </dev/null) || rc=$?
	assert_eq $rc 125 "the exit status of ssi-run"
	assert_match "$said" 'cannot load-balance port 9065: 64 ports are already load-balanced'
	wait_get n1 apps '[.[].app] | join(" ")' last@n2
done
told() { cluster log n2 | has 'cannot load-balance port 9065: 64 ports are already load-balanced'; }
wait_for "netd to say why" 10 told
assert_fails 1 on n1 netctl port add $VIP:9065 node n1 --share
on n3 ssi-run --detach --share --name last socat TCP4-LISTEN:9064,fork /dev/null
shares "n2:50 n3:50" 9064
