#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies details that relaying must preserve: replies to datagrams that were read before the migration,
# the size and hangup state of named pipes, and the groups of a client that has very many.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir
printed() { on n1 netctl logs "$1" | has -x "$2"; }

step "a datagram server replies right after its migration to requests that it read before"
cat >"$NETDIR/share/server" <<'END'
import os, socket, time
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("/run/ask/server")
requests = [s.recvfrom(99) for _ in range(4)]
first = os.stat("/proc/self/ns/net").st_ino
print("asked", flush=True)
while os.stat("/proc/self/ns/net").st_ino == first: time.sleep(0.001)
while True:
    for text, sender in requests: s.sendto(text.upper(), sender)
    requests = [s.recvfrom(99)]
END
cat >"$NETDIR/share/clients" <<'END'
import socket
clients = []
for word, name in (b"path", "/run/ask/a"), (b"abstract", "\0b"), (b"auto", ""), (b"connected", "/run/ask/c"):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    s.bind(name)
    s.settimeout(60)
    if word == b"connected": s.connect("/run/ask/server")
    s.sendto(word, "/run/ask/server")
    clients.append(s)
print(*(s.recv(99).decode() for s in clients))
for s in clients:
    s.sendto(b"again", "/run/ask/server")
    assert s.recv(99) == b"AGAIN"
END
on n1 mkdir /run/ask
on n1 ssi-run --detach --name server python3 /share/server
wait_for "the server binds its socket" 10 on n1 test -S /run/ask/server
on n1 python3 /share/clients >"$TMP/replies" &
clients=$!
wait_for "the server reads the requests" 10 printed server asked
on n1 netctl migrate server n2
wait $clients || fail "no reply; the server printed: $(on n1 netctl logs server | tail -n 1)"
assert_eq "$(cat "$TMP/replies")" "PATH ABSTRACT AUTO CONNECTED"
on n1 netctl signal server KILL

step "named pipes keep their sizes, and report a hangup only after a writer has left"
cat >"$NETDIR/share/fifo" <<'END'
import fcntl, os, select, socket
reads, writes = os.open("/run/in", os.O_RDONLY | os.O_NONBLOCK), os.open("/run/out", os.O_WRONLY)
fcntl.fcntl(reads, fcntl.F_SETPIPE_SZ, 1 << 18)
fcntl.fcntl(writes, fcntl.F_SETPIPE_SZ, 1 << 13)
poll = select.poll()
poll.register(reads, select.POLLIN)
client = socket.create_server(("", 7300)).accept()[0].makefile("rw")
for line in client:
    events = sum(e for _, e in poll.poll(0))
    print(*(fcntl.fcntl(fd, fcntl.F_GETPIPE_SZ) for fd in (reads, writes)),
          "hangup" if events & select.POLLHUP else "open", "\n.", file=client, flush=True)
END
on n1 mkfifo /run/in /run/out
on n1 setsid -f sh -c 'exec cat /run/out' >/dev/null 2>&1
on n1 ssi-run --detach --name fifo python3 /share/fifo
wait_get n1 "ports :7300" length 1
talk_to fifo 7300
relayed() { same_value n1 streams '[.[] | select(.kind == "pipe" and .app == "fifo" and .state == "flows")] | length' 1; }
for to in n2 n3 n1 n2; do
	on n1 netctl migrate fifo $to
	[ $to = n1 ] || wait_for "the pipe that has a writer is relayed" 10 relayed
	assert_eq "$(ask state)" "262144 8192 open" "on $to"
done
on n1 sh -c ': >/run/in'
hung_up() { [ "$(ask state)" = "262144 8192 hangup" ]; }
wait_for "the hangup arrives" 10 hung_up
on n1 netctl migrate fifo n3
wait_for "the hangup remains" 10 hung_up
on n1 netctl signal fifo KILL

step "a client with 1000 groups reaches a socket that only its last group may use"
cat >"$NETDIR/share/groups" <<'END'
import ctypes, os, socket
server = socket.create_server("/run/groups", family=socket.AF_UNIX)
os.chown("/run/groups", 0, 5999)
os.chmod("/run/groups", 0o660)
print("ready", flush=True)
while True:
    with server.accept()[0] as client:
        groups, size = (ctypes.c_uint * 2000)(), ctypes.c_uint(8000)
        ctypes.CDLL(None).getsockopt(client.fileno(), socket.SOL_SOCKET, 59, groups, ctypes.byref(size)) # SO_PEERGROUPS
        client.sendall(b"%d %d" % (size.value // 4, max(groups)))
END
on n1 ssi-run --detach --name groups python3 /share/groups
wait_for "the server listens" 10 printed groups ready
on n1 netctl migrate groups n2
assert_eq "$(on n1 setpriv --reuid 4000 --regid 4000 --groups "$(seq -s, 5000 5999)" socat -u unix:/run/groups -)" "1000 5999"
