#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A migration reports that the application has more closed connections with unsent data than can stay on the source.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

on n1 ssi-run --detach --name closer python3 -c 'import socket
server = socket.create_server(("", 7400), backlog=4096)
while True:
    with server.accept()[0] as client:
        client.sendall(bytes(8192))'
wait_get n2 "ports --app closer" length 1
on client sh -c 'ulimit -n 8192 && exec "$@"' - python3 -c 'import signal, socket, sys
clients = [socket.socket() for _ in range(4200)]
for client in clients:
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
    client.connect((sys.argv[1], 7400))
signal.pause()' $VIP &
closed() { [ "$(on n1 ss -Htn state fin-wait-1 sport = :7400 | wc -l)" = 4200 ]; }
wait_for "the server has closed all connections" 60 closed

on n1 netctl migrate closer n2 -j --accept connections >"$TMP/result"
assert_match "$(jq -r '.[0].notes[].reason' "$TMP/result")" 'only 4096 of the connections that the application has closed'
