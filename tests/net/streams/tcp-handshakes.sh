#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a localhost handshake survives a migration if the server retransmits its SYN-ACK during the freeze.
# The clients' ACKs are dropped, and their connections begin 2 ms apart, so some timers expire at every moment.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease

on n1 nft 'table inet test { chain in { type filter hook input priority 0; tcp dport 7001 tcp flags & syn == 0 drop; }; }'
on n1 sysctl -q net.ipv4.tcp_max_syn_backlog=4096
on n1 ssi-run --detach --name server python3 -Sc '
import socket
listener = socket.create_server(("127.0.0.1", 7001), backlog=4096)
while True:
    with listener.accept()[0] as s: s.send(s.recv(1))'
wait_for "the server listens" 10 on n1 sh -c 'ss -Htln sport = :7001 | grep -q .'

on n1 python3 -Sc '
import socket, subprocess, time
def connect():
    clients.append(socket.create_connection(("127.0.0.1", 7001), timeout=60))
    time.sleep(0.002)
clients = []
while len(clients) < 500: connect()
migration = subprocess.Popen("netctl migrate server n2".split())
while len(clients) < 1000 and migration.poll() is None: connect()
assert migration.wait() == 0
for s in clients: s.send(b"x")
for s in clients: assert s.recv(1) == b"x"'
