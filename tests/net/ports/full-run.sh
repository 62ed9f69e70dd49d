#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A UDP server on the wildcard address replies from the VIP only while its node's ports are reserved. Verify that a full
# /run does not end that, and that netd reports and repairs other failures.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
RESERVED=net.ipv4.ip_local_reserved_ports

on n2 ssi-run --detach --name echo python3 -S -c 'import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("", 7002))
while True: s.sendto(*s.recvfrom(99))'
replies() { on client sh -c "echo hello | socat -t 0.5 - udp:$VIP:7002" | has hello; }
disk() { on n2 bash -s "$1" /run <"$TEST_TOP/tests/chaos/remote/disk.sh"; }
reserves() { on n2 sysctl -n $RESERVED | has "$1"; }
wait_for "a reply" 10 replies

step "the reserved ports change while /run is full"
disk fill
on n2 sysctl -qw net.ipv4.ip_local_port_range='30000 60999'
wait_for "the new reservation" 5 reserves '^30'
wait_for "a reply" 5 replies
disk free

step "the first reservation fails"
cluster netd n2 stop
on n2 sh -c "rm /run/netssi/reserved_ports; mkdir /run/netssi/reserved_ports; sysctl -qw $RESERVED="
cluster netd n2 start
wait_get n2 status '.[0].problems | map(.problem | test("instead of a VIP")) == [true]' true 10
on n2 rmdir /run/netssi/reserved_ports
wait_for "the reservation" 5 reserves .
wait_get n2 status '.[0].healthy' true
wait_for "a reply" 5 replies

step "the list of a migrated application's localhost ports is written after a failure"
on n2 mkdir /run/netssi/streams.sock.away.new
on n2 netctl migrate echo n3
assert has 'cannot write /run/netssi/streams.sock.away' "$NETDIR/log/n2/netd.log"
on n2 rmdir /run/netssi/streams.sock.away.new
on n2 netctl set lease_ms 20000
wait_for "the list" 5 on n2 test -s /run/netssi/streams.sock.away
