#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a localhost UDP client gets its reply although an earlier socket with the same port has just migrated to
# the server's node. That node remembers an arrival for three seconds, which is time for several migrations.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
streams_follow
cluster_vip

# The program executes the text of the link /share/NAME.next and removes the link.
cat >"$NETDIR/share/peer" <<'END'
import os, socket, sys, time
def bound(port):
    s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", port)); return s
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
for app in server asker; do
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
