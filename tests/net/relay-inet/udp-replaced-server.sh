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

step "the first datagram from a node that has seen the predecessor's replies is not refused"
on n1 netctl migrate server n3
# shellcheck disable=SC2016
on n1 ssi-run --detach --name once sh -c 'while :; do until [ -e /share/once ]; do sleep 0.1; done
	echo "?" | socat -t 2 - udp:127.0.0.1:5303 >/share/reply 2>&1; rm /share/once; done'
on n1 netctl migrate once n2
reply_on_n2()
{
	touch "$NETDIR/share/once"
	wait_for "the request" 10 test ! -e "$NETDIR/share/once"
	cat "$NETDIR/share/reply"
}
assert_eq "$(reply_on_n2)" "?"
on n1 netctl signal server KILL
wait_get n1 apps 'any(.app == "server")' false
serve
sleep 3 # the time for which a location counts as current
assert_eq "$(reply_on_n2)" "?"
