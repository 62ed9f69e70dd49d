#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a server with a UNIX listener on n1 migrates while programs on n1 connect continuously. No
# client may be refused or wait much longer than the freeze, and no proxy may remain once the server is
# back on n1.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `server PATH`: echo each client's data followed by its UID and GID, with one thread per client.
cat >"$NETDIR/share/server" <<'END'
import os, socket, struct, sys, threading
path = "\0" + sys.argv[1][1:] if sys.argv[1][0] == "@" else sys.argv[1]
s = socket.socket(socket.AF_UNIX); s.bind(path); s.listen(64)
if path[0] == "/": os.chmod(path, 0o660); os.chown(path, 0, 33)
def serve(c):
    _, uid, gid = struct.unpack("3i", c.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    while d := c.recv(1 << 20):
        c.sendall(d)
    c.sendall(b" %d %d" % (uid, gid))
    c.close()
while True:
    threading.Thread(target=serve, args=s.accept()[:1]).start()
END
# `callers PATH N`: N threads open a new connection for each request and report the longest wait.
cat >"$NETDIR/share/callers" <<'END'
import os, socket, sys, threading, time
path = "\0" + sys.argv[1][1:] if sys.argv[1][0] == "@" else sys.argv[1]
over, n, longest = "/run/over", [0] * int(sys.argv[2]), [0] * int(sys.argv[2])
def ask(i):
    text = b"%d-%d" % (i, n[i]) * (20000 if n[i] % 50 == 0 else 1)
    c = socket.socket(socket.AF_UNIX)
    c.settimeout(60)
    c.connect(path)
    c.sendall(text)
    c.shutdown(socket.SHUT_WR)
    came = b""
    while d := c.recv(1 << 20):
        came += d
    assert came == text + b" 0 0", (len(text), came[-100:])
def run(i):
    try:
        while not os.path.exists(over):
            since = time.monotonic()
            ask(i)
            n[i] += 1
            longest[i] = max(longest[i], time.monotonic() - since)
            if i == 0:
                with open("/run/asked", "w") as f: print(min(n), int(max(longest) * 1000), file=f)
    except BaseException as e:
        print("caller %d, after %d answers: %r" % (i, n[i], e), flush=True)
        os._exit(1)
threads = [threading.Thread(target=run, args=(i,)) for i in range(len(n))]
for t in threads: t.start()
for t in threads: t.join()
print("asked", min(n), "longest", int(max(longest) * 1000), flush=True)
END

begin() # NAME PATH
{
	on n1 ssi-run --detach --name "$1" python3 /share/server "$2"
	listens() { on n1 ss -Hxl | has " $1 "; }
	wait_for "$2" 5 listens "$2"
	on n1 rm -f /run/over /run/asked
	on n1 python3 /share/callers "$2" 4 >"$TMP/callers" 2>&1 &
	callers=$!
}
asked() { on n1 cut -d ' ' -f 1 /run/asked 2>/dev/null | grep . || echo 0; }
check_progress() # wait for 20 more replies per thread
{
	local until=$(($(asked) + 20))
	more() { kill -0 $callers 2>/dev/null || fail "$(cat "$TMP/callers")"; [ "$(asked)" -ge $until ]; }
	wait_for "callers are answered" 20 more
}
inode() { on n1 stat -c %i "$1"; }
# Print the process that listens on this path on n1.
listener() { on n1 ss -Hxlp | awk -v name="$1" '$5 == name'; }

# A server that is behind with the connections from the target node is refused.
migrate()
{
	local try
	for try in {1..10}; do
		on n1 netctl migrate "$@" 2>"$TMP/err" && return
		has 'could overtake' "$TMP/err" || break
	done
	fail "attempt $try: $(cat "$TMP/err")"
}
# Migrate the server and record the longest freeze.
paused=0
move()
{
	local ms
	migrate server "$1" | tee "$TMP/move"
	ms=$(sed -n 's/.*freeze \([0-9]*\) ms.*/\1/p' "$TMP/move")
	[ "$ms" -le $paused ] || paused=$ms
}
# Stop the clients and check that none waited longer than that freeze plus SLACK seconds.
over()
{
	local longest
	on n1 touch /run/over
	wait $callers || fail "$(cat "$TMP/callers")"
	longest=$(sed -n 's/.* longest \([0-9]*\)$/\1/p' "$TMP/callers")
	echo "$(cat "$TMP/callers") ms, the longest pause $paused ms"
	[ "$longest" -le $((paused + 1000 * ${SLACK:-5})) ] || fail "somebody waited for $longest ms"
}
# `call PATH UID GID`: connect with these credentials and print the reply or the error.
cat >"$NETDIR/share/call" <<'END'
import os, socket, sys
c = socket.socket(socket.AF_UNIX)
os.setgroups([int(sys.argv[3])]); os.setgid(1000); os.setuid(int(sys.argv[2]))
try:
    c.connect(sys.argv[1])
    c.sendall(b"it is")
    c.shutdown(socket.SHUT_WR)
    print(c.makefile().read())
except OSError as e:
    print(type(e).__name__)
END
call() { on n1 python3 /share/call "$@"; }

step "the server migrates while clients connect"
begin server /run/x.sock
check_progress
inode=$(inode /run/x.sock)
for to in $(! full || echo n2 n3 n1) n2 n1 n3; do
	move $to
	check_progress
	assert_eq "$(inode /run/x.sock)" "$inode"
	[ $to != n1 ] || assert_match "$(listener /run/x.sock)" python3
done
over

step "a migrated server sees its clients' credentials, and clients without permission are refused"
assert_eq "$(call /run/x.sock 1000 33)" "it is 1000 1000"
assert_eq "$(call /run/x.sock 1000 34)" PermissionError

step "the connections of one client are accepted in their order"
cat >"$NETDIR/share/ordered" <<'END'
import os, socket, sys, time
if sys.argv[1] == "server":
    s = socket.socket(socket.AF_UNIX); s.bind("/run/ordered.sock"); s.listen(1024)
    with open("/share/accepted", "ab", 0) as f:
        while True:
            with s.accept()[0] as c: f.write(c.recv(99))
n = 0
while not os.path.exists("/run/ordered.over"):
    n += 1
    with socket.socket(socket.AF_UNIX) as c: c.connect("/run/ordered.sock"); c.sendall(b"%d\n" % n)
    time.sleep(0.02)
print(n)
END
accepted() { [ "$(wc -l <"$NETDIR/share/accepted")" -ge "$1" ]; }
on n1 ssi-run --detach --name ordered python3 /share/ordered server
wait_for "the server listens" 10 test -e "$NETDIR/share/accepted"
on n1 python3 /share/ordered client >"$TMP/sent" &
client=$!
for to in n2 $(! full || echo n1) n3; do
	migrate ordered $to
	wait_for "more connections" 10 accepted $(($(wc -l <"$NETDIR/share/accepted") + 10))
done
on n1 touch /run/ordered.over
wait $client
wait_for "all connections" 10 accepted "$(cat "$TMP/sent")"
assert_empty awk '$1 != NR' "$NETDIR/share/accepted"

step "a server does not migrate to the node of a client that waits in its backlog"
on n1 ssi-run --detach --name idle python3 -Sc 'import os, socket, time
s = socket.socket(socket.AF_UNIX); s.bind("/run/idle.sock"); s.listen()
while True:
    while not os.path.exists("/share/accept"): time.sleep(0.02)
    os.unlink("/share/accept")
    with s.accept()[0] as c: print("got", c.recv(99).decode(), flush=True)'
wait_for "the server listens" 10 on n1 test -S /run/idle.sock
on n1 netctl migrate idle n2
is_waiting_on_n2() { on n2 ss -Hxl | has -E '^u_str +LISTEN +1 .*idle.sock'; }
for client in open closed; do
	on n1 python3 -Sc 'import socket, sys
c = socket.socket(socket.AF_UNIX); c.connect("/run/idle.sock"); c.send(sys.argv[1].encode())
if sys.argv[1] == "open": c.recv(1)' $client &
	wait_for "the $client connection" 10 is_waiting_on_n2
	assert_fails 1 on n1 netctl migrate idle n1 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "could overtake"
	touch "$NETDIR/share/accept"
	wait_for "the server accepts it" 10 log_has n1 idle "got $client"
	wait $!
done
on n1 netctl migrate idle n1

step "a worker of the supervisor is not taken for a process of the application"
on n3 sh -c 'mkdir /run/netssi/faults && touch /run/netssi/faults/update-names.wait'
on n1 ssi-run --detach --name another python3 /share/server /run/another.sock
is_waiting() { [ "$(on n3 cat /run/netssi/faults/trace | grep -c update-names)" -ge 2 ]; } # for both applications
wait_for "the workers wait" 10 is_waiting
on n1 netctl migrate ordered n2 2>&1 | tee "$TMP/move"
assert_fails 1 grep aborted "$TMP/move"
on n3 rm -r /run/netssi/faults
for app in ordered another idle; do
	on n1 netctl signal $app KILL
done

full || exit 0
step "when the server exits on another node, its socket path on the home node is released"
on n1 netctl signal server KILL
wait_get n1 apps length 0
wait_for "the path is gone" 5 on n1 test ! -e /run/x.sock
begin server /run/x.sock
check_progress
over
on n1 netctl signal server KILL
wait_get n1 apps length 0

step "a server with an abstract socket name migrates"
begin server @x
for to in n2 n3 n1 n2; do
	move $to
	check_progress
done
over

step "clients are refused after the server's node fails"
on n1 netctl set suspend_ms 0
cluster kill n2
wait_get n1 apps length 0 30
assert_match "$(on n1 python3 -c 'import socket
try: socket.socket(socket.AF_UNIX).connect("\0x")
except OSError as e: print(type(e).__name__)')" ConnectionRefusedError
