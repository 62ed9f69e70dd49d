#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies localhost routing when every node has its own server on the same port. A migrated application
# still reaches the server on its home node, and only programs on its home node reach the application's own
# listeners.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `name PORT NAME`: send NAME to every client.
cat >"$NETDIR/share/name" <<'END'
import socket, sys
s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("127.0.0.1", int(sys.argv[1]))); s.listen(64)
while True:
    c, _ = s.accept(); c.sendall(sys.argv[2].encode()); c.close()
END
# `ask PORT`: print the reply from PORT. `ask PORT NAME`: reconnect continuously and print every reply other
# than NAME.
cat >"$NETDIR/share/ask" <<'END'
import os, socket, sys, time
def ask():
    try:
        with socket.create_connection(("localhost", int(sys.argv[1])), 5) as c: return c.recv(99).decode() or "nothing"
    except OSError as e: return type(e).__name__
if len(sys.argv) < 3: print(ask()); sys.exit()
n = 0
while True:
    told = ask()
    n += 1
    if told != sys.argv[2]: print("was told", told, flush=True)
    if os.path.exists("/share/look"): os.rename("/share/look", "/share/asked")
    time.sleep(0.001)
END
ask() { on "$1" python3 /share/ask "$2"; }
tells() { [ "$(ask "$1" "$2")" = "$3" ]; } # NODE PORT REPLY
for node in n1 n2 n3; do
	on $node python3 /share/name 5432 $node &
	wait_for "the server of $node" 5 tells $node 5432 $node
done

step "an application that reconnects continuously reaches the same server from every node"
on n1 ssi-run --detach --name asks python3 /share/ask 5432 n1
asks_on()
{
	touch "$NETDIR/share/look"
	wait_for "the application makes progress" 10 test -e "$NETDIR/share/asked"
	rm "$NETDIR/share/asked"
	assert_empty on "$1" netctl logs asks
}
for to in n2 n3 n2 n1 n3; do
	asks_on n1
	on n1 netctl migrate asks $to
	asks_on $to
	assert_eq "$(ask n2 5432)" n2
done
on n1 netctl signal asks KILL

step "a migrated server is reachable from its home node only"
on n1 ssi-run --detach --name server python3 /share/name 8080 server
wait_for "the server" 5 tells n1 8080 server
for to in n2 n3 n1 n2; do
	on n1 netctl migrate server $to
	assert_eq "$(ask n1 8080)" server
	[ $to = n1 ] || assert_eq "$(ask $to 8080)" ConnectionRefusedError
done
on n1 netctl signal server KILL
wait_for "the process exits" 5 tells n1 8080 ConnectionRefusedError

step "without netd, connections to a port without a listener are still refused"
on n1 ssi-run --detach --name server python3 /share/name 8080 server
wait_for "the server" 5 tells n1 8080 server
on n1 netctl migrate server n2
cluster netd n1 stop
assert_eq "$(ask n1 9999)" ConnectionRefusedError
assert_eq "$(ask n1 5432)" n1
cluster netd n1 start
wait_for "the server again" 10 tells n1 8080 server

step "after ssi-streams is killed, a migrated application soon reaches its home node's localhost again"
on n1 ssi-run --detach --name asks python3 /share/ask 5432 n1
on n1 netctl migrate asks n2
asks_on n2
on n2 pkill -KILL -x ssi-streams
wrong() { on n2 sh -c 'grep -c . /run/netssi/log/asks.log || :'; }
is_told_right()
{
	local before
	before=$(wrong)
	for _ in 1 2 3 4 5; do
		touch "$NETDIR/share/look"
		wait_for "the application makes progress" 10 test -e "$NETDIR/share/asked"
		rm "$NETDIR/share/asked"
	done
	[ "$(wrong)" = "$before" ]
}
wait_for "the home node answers again" 10 is_told_right
