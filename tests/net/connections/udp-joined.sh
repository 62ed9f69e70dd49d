#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a UDP server with a wildcard address replies from the VIP on a node that has only just joined.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

has_source_route() { on "$1" ip route show table 7948 | has "src $VIP"; }

step "the source routes exist when vip add returns"
for node in n1 n2 n3; do
	has_source_route $node
done

on n2 ssi-run --detach --name echo python3 -c 'import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("", 5354))
while True: s.sendto(*s.recvfrom(99))'
wait_get n3 "ports :5354/udp" '.[0].node' n2
on client count-udp -i 1 $VIP 5354 >"$TMP/replies" &
client=$!
wait_for "replies" 10 grep -q , "$TMP/replies"
for round in $(seq 10); do
	step "n3 joins for time number $round"
	on n3 netctl leave
	on n1 netctl token | on n3 netctl join 10.77.0.1 --token-file -
	on n3 netctl migrate echo n3
	has_source_route n3
	on n3 netctl migrate echo n2
done
on client pkill -TERM -x count-udp
wait $client || fail "$(tail -n 1 "$TMP/replies")"
