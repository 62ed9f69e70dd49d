#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that localhost UDP datagrams reach a socket although a node remembers an earlier socket with the same port.
# A node remembers an arrival for three seconds, which is time for several migrations.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 5
cluster_vip 5

# The program executes the text of the link /share/NAME.next and removes the link.
cat >"$NETDIR/share/peer" <<'END'
import os, socket, sys, time
def bound(port):
    s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", port)); return s
def bound_when_free(port):
    while True:
        try: return bound(port)
        except OSError: time.sleep(0.01)
while True:
    while not os.path.islink(sys.argv[1]): time.sleep(0.01)
    exec(os.readlink(sys.argv[1]))
    os.remove(sys.argv[1])
END
tell()
{
	ln -s "$2" "$NETDIR/share/$1.next"
	wait_for "$1: $2" 2 test ! -L "$NETDIR/share/$1.next"
}
for app in server asker spare; do
	on n1 ssi-run --detach --name $app python3 -S /share/peer /share/$app.next
done
tell server 's = bound(5300)'
on n1 netctl migrate asker n2

# request_from PORT
request_from()
{
	tell asker "s = bound($1)"
	on n1 netctl migrate asker n1
	tell asker 's.close()'
	on n1 netctl migrate asker n2
	tell asker "s = bound($1); s.sendto(b'?', ('127.0.0.1', 5300))"
}
reply()
{
	tell server 's.sendto(*s.recvfrom(9))'
	tell asker 's.recv(9); s.close()'
}

step "the request comes from another node"
request_from 40001
reply

step "the unread request migrates with the server"
on n1 netctl migrate server n2
request_from 40002
on n1 netctl migrate server n1
reply

step "the server's target remembers idle clients of a third node, one of which has closed its socket"
on n1 netctl migrate spare n3
tell spare "s = bound(40003); s.sendto(b'?', ('127.0.0.1', 5300)); s.close()"
tell server 's.recv(9)'
for i in 2 4; do
	tell spare "s$i = bound(4001$i); s$i.sendto(b'?', ('127.0.0.1', 5300))"
	tell server "subscriber$i = s.recvfrom(9)"
	on n$i setsid -f python3 -S /share/peer /share/unrelated$i.next </dev/null >/dev/null
	tell unrelated$i "s = bound(4001$i)"
done
on n1 netctl migrate server n2
sleep "$(awk '$2 == "RECENT_MS" { print $3 / 1000 }' "$TEST_TOP/userland/streams/loopback/udp/datagram_moves.c")"
tell asker "s = bound(40003); s.sendto(b'?', ('127.0.0.1', 5300))"
for node in n4 n5 n1; do # n4 and n5 know none of the idle clients
	on n1 netctl migrate server $node
done
reply

step "unrelated sockets on the server's earlier nodes have not displaced the other clients"
for i in 2 4; do
	tell server "s.sendto(*subscriber$i)"
	tell spare "s$i.recv(9); s$i.close()"
done

step "a server is replaced on the home node directly after its arrival on the client's node"
on n1 netctl migrate spare n1
on n1 netctl migrate server n2
on n1 netctl signal server KILL
tell spare 's = bound_when_free(5300)'
tell asker "s = bound(40004); s.sendto(b'?', ('127.0.0.1', 5300))"
tell spare 's.recv(9)'
