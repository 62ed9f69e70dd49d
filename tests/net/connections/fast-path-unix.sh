#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the fast path for a server that binds a UNIX socket to a path before it creates its epoll set, as
# nginx does. CRIU changes its working directory for such a socket, while the set does not exist yet.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

on n1 ssi-run --detach --name echo python3 -c 'import select, socket
control = socket.create_server("/run/echo.sock", family=socket.AF_UNIX)
server = socket.create_server(("", 7000))
epoll, conns = select.epoll(), {}
for _ in range(50):
    s = server.accept()[0]
    conns[s.fileno()] = s
    epoll.register(s, select.EPOLLIN)
open("/share/accepted", "w").close()
while True:
    for fd, _ in epoll.poll():
        conns[fd].send(conns[fd].recv(9))'
wait_get n2 "ports :7000" length 1 20
mkfifo "$TMP/go"
on client python3 -c 'import socket, sys
conns = [socket.create_connection((sys.argv[1], 7000), 60) for _ in range(50)]
input()
assert all(s.send(b"x") and s.recv(9) == b"x" for s in conns)' "$VIP" <"$TMP/go" &
client=$!
exec {go}>"$TMP/go"
wait_for "the server has accepted all connections" 30 test -e "$NETDIR/share/accepted"

on n1 netctl migrate echo n2 --json >"$TMP/result" || fail "$(cat "$TMP/result")"
assert_eq "$(jq '.[0].fast_sockets' "$TMP/result")" 49 "sockets on the fast path"
echo >&"$go"
wait $client || fail "the server no longer answers on all connections"
