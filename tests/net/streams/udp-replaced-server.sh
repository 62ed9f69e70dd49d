#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a UDP client on another node reaches a server that was restarted on its home node, although that node
# has seen replies from the server's predecessor elsewhere.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip

serve()
{
	on n1 ssi-run --detach --name server python3 -c 'import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 5303))
while True: s.sendto(*s.recvfrom(99))'
	wait_for "the server" 10 replies_on_n1
}
replies_on_n1() { [ "$(echo "?" | on n1 socat -t 0.2 - udp:127.0.0.1:5303 2>/dev/null)" = "?" ]; }

serve
on n1 netctl migrate server n2
cluster kill n1
cluster start n1
wait_for "the reply from n2" 30 replies_on_n1
on n1 netctl signal server KILL
wait_get n1 apps length 0
serve
# shellcheck disable=SC2016
on n1 ssi-run --detach --name client sh -c 'until [ -e /share/ask ]; do sleep 0.1; done
	until [ "$(echo "?" | socat -t 0.2 - udp:127.0.0.1:5303)" = "?" ]; do sleep 0.1; done; rm /share/ask'
on n1 netctl migrate client n2
touch "$NETDIR/share/ask"
wait_for "the reply" 4 test ! -e "$NETDIR/share/ask"
