#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Migrate an application away from local programs that it is connected to. Verify that --dry-run reports
# that the connections will be migrated, and that `netctl streams` on any node lists each connection once
# while its ends are on different nodes.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up
cluster_vip
tmpdir

# `answers` is an echo server on the UNIX socket /run/answers and on loopback port 5432.
cat >"$NETDIR/share/answers" <<'END'
import socket, threading
def serve(s):
    c, _ = s.accept()
    while d := c.recv(99): c.sendall(d)
path = socket.socket(socket.AF_UNIX); path.bind("/run/answers"); path.listen()
for s in path, socket.create_server(("127.0.0.1", 5432)): threading.Thread(target=serve, args=(s,)).start()
END
# When /share/ask appears, `asks` sends five bytes on both connections, waits for the echoes and removes the
# file.
cat >"$NETDIR/share/asks" <<'END'
import os, socket, time
path = socket.socket(socket.AF_UNIX); path.connect("/run/answers")
both = path, socket.create_connection(("127.0.0.1", 5432))
while True:
    while not os.path.exists("/share/ask"): time.sleep(0.01)
    for s in both:
        s.sendall(b"hello")
        assert s.recv(99) == b"hello"
    os.unlink("/share/ask")
END
asked() { [ ! -e "$NETDIR/share/ask" ]; }
ask_both()
{
	touch "$NETDIR/share/ask"
	wait_for "answers" 10 asked
}
# Print one line per connection: its type, both endpoints with their nodes, and the peer address.
ends() { get "$1" "streams ${2-}" 'sort_by(.kind)[] | "\(.kind) \(.app) \(.node) \(if .peer_app == "" then .peer_program else .peer_app end) \(.peer_node) \(.peer_address)"'; }

on n1 python3 /share/answers &
listens() { on n1 ss -Hltn | has '127.0.0.1:5432 '; }
wait_for "the echo server listens" 5 listens
on n1 ssi-run --detach --name asks python3 /share/asks
wait_get n1 apps '.[] | select(.app == "asks").state' running
ask_both

step "--dry-run lists connections that will be split across nodes as notes, not as blockers"
on n1 netctl migrate asks n2 --dry-run -j >"$TMP/dry"
assert_eq "$(jq -r '.[0].refusals | length' "$TMP/dry")" 0
assert_eq "$(jq -r '.[0].notes[].reason' "$TMP/dry" | grep -c 'with python3 (pid [0-9]*), which stays on this node, is preserved')" 2
assert_eq "$(on n1 netctl migrate asks n2 --dry-run | grep -c 'note: .*: the connection with python3')" 1
assert_empty ends n1

step "every node lists both connections, with byte counts for each direction"
on n1 netctl migrate asks n2
ask_both
both() # $1 is the application's node.
{
	printf '%s\n' "tcp asks $1 python3 n1 127.0.0.1:5432" "unix asks $1 python3 n1 /run/answers"
}
for node in n1 n2 n3; do
	assert_eq "$(ends $node)" "$(both n2)"
done
assert_eq "$(get n3 streams '[.[] | select(.sent == 5 and .received == 5 and .state == "flows")] | length')" 2
assert_eq "$(ends n1 asks)" "$(both n2)"
assert_empty ends n1 other
on n2 netctl streams -j | same streams
on n3 netctl streams | has 'unix *asks *n2 *python3 */run/answers *n1 *5 B'

step "the list is updated after a second migration"
on n1 netctl migrate asks n3 --dry-run | lacks "stays on this node"
on n1 netctl migrate asks n3
ask_both
assert_eq "$(ends n2)" "$(both n3)"

step "drain lists the programs on the drained node that the application is still connected to"
assert_fails 1 on n2 netctl drain n1 >"$TMP/hanging"
for address in 127.0.0.1:5432 /run/answers; do
	assert_match "$(cat "$TMP/hanging")" "asks on n3 is connected to python3 on n1 .$address"
done
on n2 netctl resume n1

step "an unresponsive node is named in the error"
on n1 pkill -STOP -x ssi-streams
assert_fails 1 on n2 netctl streams 2>"$TMP/err"
on n1 pkill -CONT -x ssi-streams
assert_match "$(cat "$TMP/err")" 'cannot list the connections on n1'

step "no connections are listed after the application returns to its home node"
on n1 netctl migrate asks n1
ask_both
assert_empty ends n3
on n3 netctl streams | has 'no local connections'

step "a connection between two migrated applications is listed once"
on n1 ssi-run --detach --name called python3 -c 'import socket, time
s = socket.socket(socket.AF_UNIX); s.bind("\0called"); s.listen(); c, _ = s.accept(); time.sleep(10000)'
called() { on n1 ss -Hxl | has '@called'; }
wait_for "the server listens" 5 called
on n1 ssi-run --detach --name calls python3 -c 'import socket, time
s = socket.socket(socket.AF_UNIX); s.connect("\0called"); time.sleep(10000)'
connected() { on n1 ss -Hx | has 'ESTAB.*@called'; }
wait_for "the client connects" 5 connected
on n1 netctl migrate called n2
assert_eq "$(ends n1)" 'unix called n2 calls n1 @called'
on n1 netctl migrate calls n3
assert_eq "$(get n1 streams '.[] | [.app, .node, .peer_app, .peer_node] | sort | join(" ")')" 'called calls n2 n3'

step "list thousands of connections, more than fit in one reply"
# Hand 6000 sockets to ssi-streams, as CRIU does for a frozen application.
cat >"$NETDIR/share/many" <<'END'
import array, os, socket, struct
saved_state = os.memfd_create("saved_state")
for i in range(6000):
    a, b = socket.socketpair()
    s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); s.connect("/run/netssi/streams.sock")
    s.sendmsg([struct.pack("3I64s64s116x", 1, 1, os.fstat(a.fileno()).st_ino, b"many", b"")], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [a.fileno(), saved_state]))])
    assert s.recv(4) == bytes(4)
END
on n1 python3 /share/many
assert_eq "$(get n3 "streams many" length)" 6000
assert_eq "$(get n3 streams length)" 6001
