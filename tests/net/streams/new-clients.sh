#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies that clients which open a localhost TCP connection or UDP socket for each request see no error
# while their server migrates, while both ends migrate, and while netd restarts. One client is a host program
# on the home node, and the other one is an application. ROUNDS sets how often the migrations are repeated.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${ROUNDS:=1}"
cluster_up
cluster_vip
long_lease
tmpdir

cat >"$NETDIR/share/server" <<'END'
import socket, sys, threading
def echo():
    while True: udp.sendto(*udp.recvfrom(9))
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("127.0.0.1", int(sys.argv[1])))
tcp = socket.create_server(udp.getsockname(), backlog=1024)  # room for all requests that wait for netd
threading.Thread(target=echo).start()
while True:
    with tcp.accept()[0] as c: c.send(c.recv(1))
END
# `client NAME PORT`: requests start at a fixed rate, so that every phase of a migration meets some.
cat >"$NETDIR/share/client" <<'END'
import itertools, os, socket, sys, threading, time
name, at = sys.argv[1], ("127.0.0.1", int(sys.argv[2]))
running = set()
def ask(n):
    try:
        with socket.socket(type=socket.SOCK_STREAM if n % 4 else socket.SOCK_DGRAM) as s:
            s.settimeout(60)
            s.connect(at)
            s.send(b"?")
            assert s.recv(1) == b"?"
    except Exception as e:
        with open("/share/errors", "a") as f:
            print(name, "TCP" if n % 4 else "UDP", "line", e.__traceback__.tb_lineno, repr(e), file=f)
    running.remove(n)
for n in itertools.count():
    if len(running) < 200:
        running.add(n)
        threading.Thread(target=ask, args=(n,)).start()
    if n % 4 == 0:
        os.symlink(f"{min(running.copy(), default=n)} {n}", f"/share/{name}.new")
        os.rename(f"/share/{name}.new", f"/share/{name}.count")
    time.sleep(0.02)
END
: >"$NETDIR/share/errors"
at_exit "rm -f '$NETDIR/share/'{server,client,errors,*.count}"
clients=(host app)
# count CLIENT FIELD: field 1 is the oldest unfinished request, and field 2 the latest one.
count() { { readlink "$NETDIR/share/$1.count" || echo 0 0; } | cut -d ' ' -f "$2"; }
is_beyond() { [ "$(count "$1" "$2")" -gt "$3" ]; }
no_errors()
{
	local client

	for client in "${clients[@]}"; do
		wait_for "the requests of $client end" 70 is_beyond "$client" 1 $(($(count "$client" 2) + 4))
	done
	[ ! -s "$NETDIR/share/errors" ] || fail "$(sort "$NETDIR/share/errors" | uniq -c)"
}
# move APP:NODE...: migrate the applications at the same time.
move()
{
	local one pid pids=()

	step "migrate $*"
	for one; do
		on n1 netctl migrate "${one%:*}" "${one#*:}" >/dev/null &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
	no_errors
}
# without_netd NODE: netd is down for 100 requests, which take at least two seconds.
without_netd()
{
	local client

	step "netd restarts on $1"
	cluster netd "$1" stop
	for client in "${clients[@]}"; do
		wait_for "$client makes requests" 30 is_beyond "$client" 2 $(($(count "$client" 2) + 100))
	done
	cluster netd "$1" start
	wait_get "$1" vips ".[0].nodes[] | select(.node == \"$1\").state" up 30
	no_errors
}
listens() { on "$1" ss -Htln sport = ":$2" | has "$2"; }

on n1 ssi-run --detach --name server python3 -S /share/server 7001
wait_for "the server listens" 10 listens n1 7001
on n1 python3 -S /share/client host 7001 &
on n1 ssi-run --detach --name app python3 -S /share/client app 7001
no_errors

# rounds: both applications start and end on n1.
rounds()
{
	for ((i = 0; i < ROUNDS; i++)); do
		move app:n2
		move server:n2
		move server:n1
		move server:n3
		move server:n2 app:n3
		move app:n2
		move server:n1 app:n1
	done
}
rounds
move server:n3 app:n2
for node in n1 n2 n3; do
	without_netd $node
done
move server:n1 app:n1
on n1 netctl signal app KILL
on n1 pkill -KILL -f '[/]share/client host'

step "an application follows a server of its home that it has used on its current node"
on n2 ssi-run --detach --name local --home n1 python3 -S /share/server 7002
wait_for "the server listens" 10 listens n2 7002
on n1 ssi-run --detach --name visitor python3 -Suc '
import signal, socket
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
print("ready")
while signal.sigwait([signal.SIGUSR1]):
    with socket.create_connection(("127.0.0.1", 7002)) as s: print(s.send(b"?"), s.recv(1))'
lines() { [ "$(on n1 netctl logs visitor | grep -c -e ready -e "b'?'")" = "$1" ]; }
wait_for "the visitor is ready" 10 lines 1
on n1 netctl migrate visitor n2
on n1 netctl signal visitor USR1
wait_for "the answer from n2" 10 lines 2
on n1 netctl migrate local n3
on n1 netctl signal visitor USR1
wait_for "the answer from n3" 10 lines 3

step "UDP requests that were unread at the freeze are answered on the target"
on n1 ssi-run --detach --name slow python3 -Suc '
import signal, socket
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 7003))
print("ready")
while signal.sigwait([signal.SIGUSR1]): s.sendto(*s.recvfrom(9))'
on n1 ssi-run --detach --name asks python3 -Suc '
import signal, socket
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
print("ready")
while signal.sigwait([signal.SIGUSR1]):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.sendto(b"?", ("127.0.0.1", 7003))
        print("answer", s.recv(1))'
said() { [ "$(on n1 netctl logs "$1" | grep -c "^$2")" = "$3" ]; }
is_unread() { on "$1" ss -Huln sport = :7003 | has -E '^UNCONN +[1-9]'; }
for app in slow asks; do
	wait_for "$app is ready" 10 said $app ready 1
	on n1 netctl migrate $app n2
done
answers=0
for way in n2:n3 n3:n1; do # first from the client's node, and then from a third one
	on n1 netctl signal asks USR1
	wait_for "the request has arrived" 10 is_unread "${way%:*}"
	on n1 netctl migrate slow "${way#*:}"
	on n1 netctl signal slow USR1
	wait_for "the answer" 10 said asks answer $((++answers))
done
