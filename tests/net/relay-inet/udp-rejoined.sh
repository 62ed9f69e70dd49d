#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that localhost datagrams reach a server and a client that migrated through a node which has since left the
# cluster and joined it again.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
share=$NETDIR/share

# `away` has a server socket and a client socket, and logs what they receive. `home` sends one datagram to each.
cat >"$share/away" <<'END'
import select, socket
server = socket.socket(type=socket.SOCK_DGRAM); server.bind(("127.0.0.1", 5301))
client = socket.socket(type=socket.SOCK_DGRAM); client.connect(("127.0.0.1", 5300)); client.send(b"hello")
with open("/share/received", "w", buffering=1) as log:
    while True:
        for s in select.select([server, client], [], [])[0]: print(s.recv(9).decode(), file=log)
END
cat >"$share/home" <<'END'
import os, socket, time
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 5300))
open("/share/bound", "w").close()
client = s.recvfrom(9)[1]
while True:
    while not os.path.exists("/share/send"): time.sleep(0.02)
    os.remove("/share/send")
    s.sendto(b"server", ("127.0.0.1", 5301)); s.sendto(b"client", client)
END
has_received() { [ "$(grep -c "$1" "$share/received")" = "$2" ]; }
reaches_both() # COUNT
{
	touch "$share/send"
	wait_for "datagram $1 to the server" 5 has_received server "$1"
	wait_for "datagram $1 to the client" 5 has_received client "$1"
}

on n1 ssi-run --detach --name home python3 /share/home
wait_for "the sender" 5 test -e "$share/bound"
on n1 ssi-run --detach --name away python3 /share/away
wait_for "the receiver" 5 test -e "$share/received"
on n1 netctl migrate away n3
reaches_both 1
on n1 netctl migrate away n2
on n3 netctl leave
on n1 netctl token | on n3 netctl join 10.77.0.1 --token-file -
reaches_both 2
