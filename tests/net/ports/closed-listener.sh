#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a server keeps its connections after closing its listener, whichever node is the port's
# default responder. New clients are refused, and the port is released when the last connection closes. Data
# still queued when the server exits is delivered, even if the port has a new owner by then.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

PORTS='7101 7102 7103 7104 7105 7106' # Use several ports, so that some have another node as default responder.
cat >"$NETDIR/share/once" <<'END_ONCE'
import socket, sys
listener = socket.create_server(("", int(sys.argv[1])))
c, _ = listener.accept()
listener.close()
while d := c.recv(100):
    c.sendall(d)
END_ONCE
cat >"$NETDIR/share/clients" <<'END_CLIENTS'
import socket, sys
all = {p: socket.create_connection(("10.77.0.100", int(p)), 10) for p in sys.argv[1:]}
for line in sys.stdin:
    for p, s in all.items():
        s.sendall(line.encode())
        if s.recv(100) != line.encode():
            sys.exit(p + ": wrong answer")
    print("all", line, end="", flush=True)
END_CLIENTS
for port in $PORTS; do
	on n1 ssi-run --detach --name "s$port" python3 /share/once "$port"
	wait_get n3 "ports :$port" length 1
done
# shellcheck disable=SC2086
coproc CLIENTS { on client python3 /share/clients $PORTS 2>&1; }
all()
{
	echo "$1" >&"${CLIENTS[1]}"
	read -r -t 30 line <&"${CLIENTS[0]}" || line='no answer'
	assert_eq "$line" "all $1"
}
nobody_listens() { prints_nothing on n1 ss -Htln 'sport >= :7101 and sport <= :7106'; }

step "connections continue after the listeners are closed"
all first
wait_for "the listeners are closed" 5 nobody_listens
for i in 1 2 3 4 5 6 7 8; do
	all "$i"
	sleep 0.2 # Allow time for a claim to be released by mistake.
done
for port in $PORTS; do
	refused "$port"
done

step "the ports are released when the last connection closes"
eval "exec ${CLIENTS[1]}>&-"
for port in $PORTS; do
	wait_get n3 "ports :$port" length 0 3
done

step "queued data is delivered after the server exits, and the port is released immediately"
cat >"$NETDIR/share/last" <<'END_LAST'
import socket, sys
SNDBUFFORCE = 32
listener = socket.create_server(("", int(sys.argv[1])))
c, _ = listener.accept()
c.setsockopt(socket.SOL_SOCKET, SNDBUFFORCE, 8000000)
c.sendall(sys.argv[1].encode() * 750000)
c.close()
END_LAST
cat >"$NETDIR/share/readers" <<'END_READERS'
import socket, sys
all = {p: socket.create_connection(("10.77.0.100", int(p)), 10) for p in sys.argv[1:]}
for s in all.values():
    s.recv(1, socket.MSG_PEEK)
print("all connected", flush=True)
sys.stdin.readline()
for p, s in all.items():
    with s.makefile("rb") as f:
        if f.read() != p.encode() * 750000:
            print(p, "sent something else")
print("all read", flush=True)
END_READERS
for port in $PORTS; do
	on n1 ssi-run --detach --name "s$port" python3 /share/last "$port"
	wait_get n3 "ports :$port" length 1
done
# shellcheck disable=SC2086
coproc READERS { on client python3 /share/readers $PORTS 2>&1; }
said()
{
	read -r -t 30 line <&"${READERS[0]}" || line='no answer'
	assert_eq "$line" "$1"
}
said 'all connected'
wait_get n3 apps length 0
wait_get n3 ports '[.[] | select(.app != "")] | length' 0
assert_eq "$(get n3 flows '[.[] | select(.node == "n1").port] | unique | length')" 6 "ports whose connections stay"
refused 7101
for node in n1 n2; do # Start new servers on the same node and on a different node.
	port=710${node#n}
	on $node ssi-run --detach --name "s$port" nc -lk "$port"
	wait_get n3 "ports :$port" '.[0].node' $node
	on client nc -z -w 5 $VIP "$port"
done
echo >&"${READERS[1]}"
said 'all read'
# A socket enters TIME-WAIT only when its reader has exited.
flows_have_ended() { on n1 ss -Kt state time-wait >/dev/null && [ "$(get n3 flows length)" = 0 ]; }
wait_for "the end of the flows" 10 flows_have_ended
