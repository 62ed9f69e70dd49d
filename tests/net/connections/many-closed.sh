#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that neither a migration nor a drain silently loses the last data of closed connections.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

on n1 ssi-run --detach --name stalled python3 -Sc 'import signal, socket
server = socket.create_server(("", 7401))
signal.pause()'
wait_get n2 "ports --app stalled" length 1
on client bash -c 'echo request >"/dev/tcp/$0/7401"' $VIP
on n1 netctl migrate stalled n2 --dry-run

on n1 ssi-run --detach --name closer python3 -c 'import socket
server = socket.create_server(("", 7400), backlog=4096)
while True:
    with server.accept()[0] as client:
        client.sendall(bytes(8192))'
wait_get n2 "ports --app closer" length 1
mkfifo "$NETDIR/share/go"
on client sh -c 'ulimit -n 8192 && exec "$@"' - python3 -c 'import socket, sys
clients = [socket.socket() for _ in range(4200)]
for client in clients:
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
    client.connect((sys.argv[1], 7400))
open("/share/go").read()' $VIP &
closed() { [ "$(on n1 ss -Htn state fin-wait-1 sport = :7400 | wc -l)" = 4200 ]; }
wait_for "the server has closed all connections" 60 closed

step "more closed connections with unsent data than can stay on the source are a loss"
assert_command 1 'too many connections that the application has closed' n1 netctl migrate closer n2 --dry-run
loses connections closer n2 'too many connections'
echo >"$NETDIR/share/go"
wait_get n1 flows length 0 30

step "a drain waits until a slow client has the rest, but not until it closes the connection"
on client python3 -Sc 'import signal, socket, sys
client = socket.socket()
client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
client.connect((sys.argv[1], 7400))
open("/share/go").read()
print(len(client.makefile("rb").read()), flush=True)
signal.pause()' $VIP >"$TMP/received" &
closing() { on n2 ss -Htn state fin-wait-1 sport = :7400 | has .; }
wait_for "the server has closed the connection" 10 closing
on n1 netctl drain n2 >"$TMP/drain" 2>&1 &
drain=$!
wait_for "the drain waits" 30 has 'waiting until closed connections' "$TMP/drain"
assert kill -0 $drain
echo >"$NETDIR/share/go"
wait $drain || fail "$(cat "$TMP/drain")"
assert_fails 1 closing
on n2 ss -Htn state fin-wait-2 sport = :7400 | has .
wait_for "the whole answer" 10 has -x 8192 "$TMP/received"
on n1 netctl resume n2

step "an unaccepted connection that its client is about to forget is a loss"
is_abandoned() { on n1 ss -Htni state close-wait sport = :7401 | has -E 'lastack:(4[6-9]|[5-9][0-9]|[0-9]{3})[0-9]{3}'; }
wait_for "the connection is old" 60 is_abandoned
loses connections stalled n2 'client closed long ago'
