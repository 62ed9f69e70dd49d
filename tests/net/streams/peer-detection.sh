#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies how the peer of a local connection affects migration. A peer inside the application is migrated,
# even if its descriptor is in an unread SCM_RIGHTS message. A peer outside the application blocks
# migration in the mode stay, and the error names a remedy.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
on n1 netctl set streams stay
tmpdir

step "descriptors in flight in SCM_RIGHTS messages are migrated"
cat >"$NETDIR/share/way" <<'END'
import array, os, socket
a, b = socket.socketpair()
r, w = os.pipe()
server = socket.create_server(("127.0.0.1", 0))
near = socket.create_connection(server.getsockname())
far, _ = server.accept()
one, other = socket.socketpair()
ends = {b"pipe": (w, lambda: os.read(r, 9)), b"tcp": (far.detach(), lambda: near.recv(9)), b"unix": (other.detach(), lambda: one.recv(9))}
for kind, (fd, _) in ends.items():
    a.sendmsg([kind], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [fd]))])
    os.close(fd)
s = socket.create_server(("", 7403))
c, _ = s.accept()
for kind in ends:
    data, control, _, _ = b.recvmsg(9, 99)
    os.write(array.array("i", control[0][2])[0], data)
    c.sendall(ends[kind][1]() + b"\n")
END
on n1 ssi-run --detach --name way python3 /share/way
wait_get n3 "ports :7403" length 1
on n1 netctl migrate way n2 --dry-run >"$TMP/dry"
assert_fails 1 grep note: "$TMP/dry"
on n1 netctl migrate way n2
assert_eq "$(on client nc -w 30 $VIP 7403 </dev/null | xargs)" "pipe tcp unix"

step "an accepted UNIX connection inside the application neither blocks migration nor causes a note"
on n1 ssi-run --detach --name peer python3 -c 'import socket, time
s = socket.socket(socket.AF_UNIX); s.bind("\0peer"); s.listen()
near = socket.socket(socket.AF_UNIX); near.connect("\0peer"); far, _ = s.accept()
tcp = socket.create_server(("", 7404)); time.sleep(10000)'
wait_get n3 "ports :7404" length 1
on n1 netctl migrate peer n2 --dry-run >"$TMP/dry"
assert_fails 1 grep SO_PEERCRED "$TMP/dry"
on n1 netctl migrate peer n2
on n1 netctl signal peer KILL

step "a connection to a local program outside the application blocks migration"
cat >"$NETDIR/share/web" <<'END'
import socket, sys
db = socket.create_connection((sys.argv[1], 6399), 20)
inner = socket.create_server(("127.0.0.1", 7401))
log = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
log.connect(("127.0.0.1", 7402))
s = socket.create_server(("", 7400))
while True:
    c, _ = s.accept()
    try:
        db.sendall(b"PING\r\n")
        c.sendall(db.recv(100) or b"the database hung up")
    except OSError as e:
        c.sendall(repr(e).encode())
    c.close()
END
answers_web() { [ "$(on client nc -w 30 $VIP 7400 </dev/null | tr -d '\r')" = +PONG ]; }
cannot_go() # NODE PATTERN: both --dry-run and the migration fail with PATTERN
{
	assert_fails 1 on n1 netctl migrate web "$1" --dry-run >"$TMP/dry" 2>&1
	assert_fails 1 on n1 netctl migrate web "$1" >"$TMP/out" 2>&1
	assert_match "$(cat "$TMP/dry")" "$2"
	assert_match "$(cat "$TMP/out")" "$2"
	answers_web || fail "the application does not answer"
}
over() { on n1 netctl signal "$1" KILL; wait_get n1 apps "[.[] | select(.app == \"$1\")] | length" 0; }
on n1 sh -c 'redis-server --protected-mode no --port 6399 --save "" >/dev/null 2>&1 &'
database() { on n1 redis-cli -p 6399 PING >/dev/null 2>&1; }
wait_for "the database" 10 database
addresses='127.0.0.1 fd77::1'
! full || addresses='127.0.0.1 ::1 ::ffff:127.0.0.1 10.77.0.1 fd77::1'
for address in $addresses; do
	on n1 ssi-run --detach --name web python3 /share/web $address
	wait_for "the application answers" 10 answers_web
	cannot_go n2 "${address#::ffff:}\]?:6399: .*redis-server \(pid [0-9]+\), outside the application.*ssi-run sh -c"
	over web
done
on n1 pkill redis-server
has_ended() { ! on n1 pgrep -x redis-server >/dev/null; }
wait_for "the process exits" 5 has_ended

step "migration works if the database is another application or part of the same one"
on n1 ssi-run --detach --name db redis-server --protected-mode no --port 6399 --save ''
wait_get n1 "ports :6399" length 1
on n1 ssi-run --detach --name web python3 /share/web $VIP
wait_for "the application answers" 10 answers_web
on n1 netctl migrate web n2
answers_web || fail "the application lost its database connection"
on n1 netctl migrate db n3
answers_web || fail "the application lost its connection when the database migrated"
over web
over db
on n1 ssi-run --detach --name web sh -c 'redis-server --port 6399 --save "" &
	until redis-cli -p 6399 PING; do sleep 0.1; done; exec python3 /share/web 127.0.0.1'
wait_for "the application answers" 10 answers_web
on n1 netctl migrate web n2
answers_web || fail "the application lost its connection when both migrated"

step "an outside loopback client or datagram receiver blocks migration"
on n2 sh -c 'sleep 1000 | nc 127.0.0.1 7401 &'
called() { on n2 ss -Htn "sport = :7401" | has 7401; }
wait_for "the client connects" 5 called
cannot_go n1 "127.0.0.1:7401: .* nc \(pid [0-9]+\), outside the application"
on n2 pkill -x nc
takes() { on "$1" python3 -c 'import socket, time; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("", 7402)); time.sleep(1000)' & }
taken() { on "$1" ss -Huln "sport = :7402" | has 7402; }
takes n2
wait_for "the datagram receiver on n2" 5 taken n2
cannot_go n1 '127.0.0.1:7402: n1: the application sends datagrams to python3.*start the same service on the target node'
takes n1
wait_for "the datagram receiver on n1" 5 taken n1
on n1 netctl migrate web n1
answers_web || fail "the application does not answer"

step "a connection to a local program made after the check aborts the migration with the same error"
over web
cat >"$NETDIR/share/later" <<'END'
import socket
f = socket.create_server(("", 7404)).accept()[0].makefile("rw")
db = None
for line in f:
    db = db or socket.create_connection(("127.0.0.1", 6399), 20)
    db.sendall(b"PING\r\n")
    f.write(db.recv(100).decode().strip() + "\n.\n")
    f.flush()
END
on n1 sh -c 'redis-server --protected-mode no --port 6399 --save "" >/dev/null 2>&1 &'
gate_criu n1
wait_get n1 vips '.[0].nodes[] | select(.node == "n1").state' up 20
wait_for "the database" 10 database
on n1 ssi-run --detach --name later python3 /share/later
wait_get n3 "ports :7404" length 1
talk_to later 7404
on n1 touch /run/shut
on n1 netctl migrate later n2 >"$TMP/out" 2>&1 &
move=$!
gated() { on n1 pgrep -f 'netssi/criu .*swrk' >/dev/null; }
wait_for "CRIU at its gate" 20 gated
assert_eq "$(ask call)" +PONG
on n1 rm /run/shut
wait $move && fail "the migration succeeded unexpectedly"
assert_match "$(cat "$TMP/out")" '127.0.0.1:6399: .*redis-server \(pid [0-9]+\), outside the application.*ssi-run sh -c'
assert_eq "$(ask call)" +PONG
assert_fails 1 on n1 netctl checkpoint later /var/tmp/later >"$TMP/out" 2>&1
assert_match "$(cat "$TMP/out")" 'make the application close it first'

step "migration waits for short-lived local connections, such as health checks"
cat >"$NETDIR/share/checked" <<'END'
import socket, threading
def serve(port):
    s = socket.create_server(("", port))
    while True:
        c, _ = s.accept()
        while d := c.recv(100):
            c.sendall(d)
        c.close()
for port in 7405, 7406:
    threading.Thread(target=serve, args=(port,)).start()
END
on n1 ssi-run --detach --name checked python3 /share/checked
wait_get n3 "ports --app checked" length 2
on n1 touch /run/shut
on n1 netctl migrate checked n2 >"$TMP/out" 2>&1 &
move=$!
wait_for "CRIU at its gate" 20 gated
on n1 sh -c '(echo healthy; sleep 1) | nc -N 127.0.0.1 7405' >"$TMP/health" &
health=$!
wait_for "its answer" 10 grep -q healthy "$TMP/health"
on n1 rm /run/shut
wait $move || fail "not moved: $(cat "$TMP/out")"
wait $health || fail "the health check failed"
assert_eq "$(get n1 apps '.[] | select(.app == "checked").node')" n2
