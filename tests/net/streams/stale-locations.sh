#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node's outdated records of localhost sockets do not harm the applications that later
# migrate to it.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 4
cluster_vip 4

# `echo tcp|udp PORT` returns what it receives from one client.
cat >"$NETDIR/share/echo" <<'END'
import os, socket, sys, time
at = ("127.0.0.1", int(sys.argv[2]))
if sys.argv[1] == "tcp":
    c, _ = socket.create_server(at).accept()
    while d := c.recv(99): c.sendall(d)
else:
    s = socket.socket(type=socket.SOCK_DGRAM); s.bind(at)
    while True:
        request = s.recvfrom(99)
        if os.path.exists("/share/hold"): os.rename("/share/hold", "/share/held")
        while os.path.exists("/share/held"): time.sleep(0.02)
        s.sendto(*request)
END
# `ask tcp|udp PORT` sends one request, without retrying, whenever /share/ask-PORT appears.
cat >"$NETDIR/share/ask" <<'END'
import os, socket, sys, time
c = socket.socket(type=socket.SOCK_STREAM if sys.argv[1] == "tcp" else socket.SOCK_DGRAM)
c.connect(("127.0.0.1", int(sys.argv[2])))
while True:
    while not os.path.exists("/share/ask-" + sys.argv[2]): time.sleep(0.02)
    c.send(b"?")
    assert c.recv(99) == b"?"
    os.remove("/share/ask-" + sys.argv[2])
END
replies() # PORT
{
	touch "$NETDIR/share/ask-$1"
	wait_for "the reply from port $1" 10 test ! -e "$NETDIR/share/ask-$1"
}
listens() { on "$1" ss -Htuln "sport = :$2" | has .; }
start_pair() # PROTOCOL PORT [NAME]
{
	on n1 ssi-run --detach --name "${3-$1}-server" python3 /share/echo "$1" "$2"
	wait_for "the $1 server listens" 5 listens n1 "$2"
	on n1 ssi-run --detach --name "${3-$1}-client" python3 /share/ask "$1" "$2"
	replies "$2"
}
move() { on n1 netctl migrate "$@"; }

step "a UDP client migrates to a node that took it for the client of an application with another home"
start_pair udp 5300
on n2 ssi-run --detach --name other python3 /share/echo udp 5301
wait_for "the other server listens" 5 listens n2 5301
move other n1
move other n2
move udp-client n2
replies 5300

step "a UDP server owes a reply, and has been on a node that reserves the client's port for another home"
start_pair udp 5303 owed
move owed-client n3
# n3 remembers the arrival for a fixed time, and no command shows that entry.
sleep "$(awk '$2 == "LATE_MS" { print $3 / 1000 + 0.5 }' "$TEST_TOP/userland/streams/loopback/udp/datagrams.c")"
move other n3
move other n2
move owed-server n2
move owed-server n3
touch "$NETDIR/share/"{hold,ask-5303}
wait_for "the request" 5 test -e "$NETDIR/share/held"
move owed-server n1
rm "$NETDIR/share/held"
wait_for "the owed reply" 5 test ! -e "$NETDIR/share/ask-5303"

step "a UDP server has been on a node where another program has the client's port"
port=$(on n3 ss -Hun dport 5303 | awk '{ sub(/.*:/, "", $3); print $3 }')
on n4 timeout 600 python3 /share/echo udp "$port" &
wait_for "the other program" 5 listens n4 "$port"
move owed-server n4
move owed-server n3
move owed-server n1
replies 5303
move owed-client n1

step "a UDP client's node last saw the server on a node that has left the cluster"
start_pair udp 5302 late
move late-server n4
move late-server n2
on n4 netctl leave
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3
replies 5302

step "a TCP server migrates to a node that last saw its client on a node that has left the cluster"
start_pair tcp 5400
move tcp-server n2
move tcp-client n3
replies 5400
move tcp-server n1
move tcp-client n1
on n3 netctl leave
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 2
has_no_link() { on n2 ss -Htn state established dst 10.77.0.3 | lacks .; }
wait_for "n2 loses its link to n3" 10 has_no_link
assert_eq "$(get n1 streams 'map(select(.kind == "tcp")) | length')" 0 "the listed TCP connections"
move tcp-server n2
replies 5400
