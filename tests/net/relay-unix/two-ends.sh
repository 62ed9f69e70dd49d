#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# parts
# Verifies that a UNIX connection or pipe follows both of its programs, needs no third node, and is native when they meet.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts random applications

random()
{
	tmpdir
	python3 -B "$TEST_TOP/tests/net/support/relay/streams_moves.py" "$TEST_O/bin/ssi-streams" "$TMP" "${SEED:-1}" "$(by_size 150 1000 20000)"
}

applications()
{
	cluster_up
	cluster_vip
	long_lease
	tmpdir
	# Each application evaluates the Python expressions that it finds in /share.
	cat >"$NETDIR/share/end.py" <<'END'
import os, socket, struct, sys, time
def user(s): return struct.unpack("iii", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1]
def groups(s): return memoryview(s.getsockopt(socket.SOL_SOCKET, 59, 99)).cast("i").tolist()  # SO_PEERGROUPS
def author(s): return struct.unpack("iii", s.recvmsg(1, 99)[1][0][2])[1]
while True:
    try: line = os.readlink(f"/share/{sys.argv[1]}.next")
    except OSError: time.sleep(0.01); continue
    try: result = eval(line)
    except OSError as e: result = type(e).__name__
    os.symlink(repr(result), f"/share/{sys.argv[1]}.result"); os.unlink(f"/share/{sys.argv[1]}.next")
END
	chmod 777 "$NETDIR/share"
	does() # APP EXPRESSION [RESULT]
	{
		ln -sfn "$2" "$NETDIR/share/$1.next"
		wait_for "$1: $2" 20 test ! -L "$NETDIR/share/$1.next"
		[ $# = 2 ] || assert_eq "$(readlink "$NETDIR/share/$1.result")" "$3" "$1: $2"
		rm "$NETDIR/share/$1.result"
	}
	for name in server client; do on n1 ssi-run --detach --name $name python3 /share/end.py $name; done
	does server '(l := socket.create_server("/run/ends", family=socket.AF_UNIX)), os.chmod("/run/ends", 0o777)'
	does client 'os.setgroups([5, 6]), os.seteuid(7), [(c := socket.socket(socket.AF_UNIX)), c.connect("/run/ends"), (r := socket.socket(socket.AF_UNIX)), r.connect("/run/ends")], os.seteuid(0)'
	does server '(c := l.accept()[0]), (r := l.accept()[0])'

	step "data that neither end has read does not keep them from rejoining on another node"
	does client 'c.send(b"early")'
	does server 'c.send(b"reply")'
	on n1 netctl migrate client n2
	does client 'c.send(b" late")'
	on n1 netctl migrate server n2
	wait_get n1 streams length 0
	does server 'c.recv(10, socket.MSG_WAITALL), user(c)' "(b'early late', 7)"
	does client 'c.recv(9), user(c), socket.send_fds(c, [b"x"], [0])' "(b'reply', 0, 1)"
	does server '[os.close(fd) for fd in socket.recv_fds(c, 1, 9)[1]]' '[None]'

	step "a socket that both applications have open blocks a migration"
	does client 'socket.send_fds(c, [b"x"], [r.fileno()])'
	does server '(shared := socket.recv_fds(c, 1, 9)[1][0])'
	assert_command 1 'also has this UNIX socket open' n1 netctl migrate client n3 --accept passed-descriptors
	does server 'os.close(shared)'

	step "either end of the rejoined connection now needs --accept"
	assert_command 1 passed-descriptors n1 netctl migrate server n3 --dry-run
	loses passed-descriptors client n1

	step "the connection outlives a node that both ends have left"
	on n1 netctl migrate server n3 --accept passed-descriptors
	assert_eq "$(get n1 streams 'map("\([.node, .peer_node] | sort | join("-")) \(.via)") | unique[]')" "n1-n3 "
	cluster kill n2
	does server 'user(c), c.getsockname(), c.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)' "(7, '/run/ends', None)"
	does client 'c.send(b"a"), os.setresuid(9, 0, 0), c.send(b"b")'
	does server 'author(c), author(c), c.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 0)' '(0, 9, None)'

	step "a connection that was opened between two nodes becomes native too, and can be split again"
	for app in server client; do
		does client '(n := socket.socket(socket.AF_UNIX)).connect("/run/ends"), n.send(b"new")'
		does server '(n := l.accept()[0])'
		[ $app = server ] && there=n1 back=n3 || there=n3 back=n1
		on n1 netctl migrate $app $there --accept passed-descriptors
		wait_get n1 streams length 0
		on n1 netctl migrate $app $back --accept passed-descriptors
		does server 'n.recv(9), groups(n), n.close()' "(b'new', [5, 6], None)"
		does client 'n.recv(9), n.close()' "(b'', None)"
	done

	step "two half-closes before a split cause no reset"
	on n1 netctl migrate client n3 --accept passed-descriptors
	does client '(n := socket.socket(socket.AF_UNIX)).connect("/run/ends"), n.send(b"ask"), n.shutdown(socket.SHUT_WR)'
	does server '(n := l.accept()[0]), n.send(b"tell"), n.shutdown(socket.SHUT_WR)'
	on n1 netctl migrate client n1 --accept passed-descriptors
	does server 'n.recv(9), n.recv(9), n.close()' "(b'ask', b'', None)"
	does client 'n.recv(9), n.recv(9), n.close()' "(b'tell', b'', None)"

	step "ends that leave a node at the same moment do not need it afterwards"
	cluster start n2
	on n1 netctl migrate server n1 --accept passed-descriptors
	wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
	does client 'c.send(b"both")'
	for node in n2 n3; do on $node sh -c 'mkdir /run/netssi/faults && touch /run/netssi/faults/stdio.wait'; done
	on n1 netctl migrate client n2 --accept passed-descriptors &
	on n1 netctl migrate server n3 --accept passed-descriptors &
	for node in n2 n3; do wait_for "the restore on $node" 20 on $node grep -qsx stdio /run/netssi/faults/trace; done
	for node in n2 n3; do on $node rm -r /run/netssi/faults; done
	wait
	does server 'c.recv(9)' "b'both'"
	wait_get n1 streams 'map("\([.node, .peer_node] | sort | join("-")) \(.via)") | unique[]' "n2-n3 "

	step "closing with unread data resets the connection, and closing without does not"
	does server 'r.send(b"unread"), c.send(b"read")'
	does client 'c.recv(9), r.recv(1, socket.MSG_PEEK), r.send(b"last"), r.close(), c.close()'
	does server 'r.recv(9), c.recv(9)' "(b'last', b'')"
	does server 'r.recv(9)' "'ConnectionResetError'"
}

for part in "${PARTS[@]}"; do
	"$part"
done
