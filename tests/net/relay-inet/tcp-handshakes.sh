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

step "an application's handshake with itself survives a migration, and blocks a checkpoint"
tmpdir
on n1 ssi-run --detach --name self python3 -Suc '
import signal, socket
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
listener = socket.create_server(("127.0.0.1", 7002))
listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 600)
client = socket.create_connection(listener.getsockname())
print("ready")
while signal.sigwait([signal.SIGUSR1]): client.send(b"kept"), print(listener.accept()[0].recv(9))'
logged() { on n1 netctl logs self | has "^$1"; }
wait_for "the handshake" 10 logged ready
assert_fails 1 on n1 netctl checkpoint self /var/tmp/self --leave-running 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'handshake'
on n1 netctl migrate self n2
on n1 netctl signal self USR1
wait_for "the data" 10 logged "b'kept'"
