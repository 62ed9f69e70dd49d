#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that message-oriented UNIX sockets survive migration. Every message must arrive once, intact and
# in order, including empty and maximum-size messages.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

step "an idle connection does not keep the relay busy"
on n1 setsid -f socat -u UNIX-LISTEN:/run/idle,type=5 CREATE:/share/idle </dev/null >/dev/null 2>&1
wait_for "the socket" 10 on n1 test -S /run/idle
on n1 ssi-run --detach --name idle socat -u /dev/null,ignoreeof UNIX-CONNECT:/run/idle,type=5
wait_for "the connection" 10 test -e "$NETDIR/share/idle"
on n1 netctl migrate idle n2
# shellcheck disable=SC2016
sleeps() { on n2 sh -c 'for i in $(seq 20); do cut -d" " -f3 "/proc/$(pgrep -x ssi-streams)/stat"; done' | has S; }
wait_for "ssi-streams sleeps" 2 sleeps
on n1 netctl signal idle KILL

# `peer PATH`: send numbered messages and check the echo. When PATH.stop exists, send "stop" and keep
# reading.
cat >"$NETDIR/share/messages.py" <<'END'
import itertools, os, socket, struct
LARGEST = int(open("/proc/sys/net/core/wmem_default").read()) - 32
SIZES = [8, 0, 1, 3000, 8, LARGEST, 100, 0, 0, 70000, 9]
def message(i): # i repeated as 64-bit words, cut to the message size
    n = SIZES[i % len(SIZES)]
    return (struct.pack(">Q", i) * (n // 8 + 1))[:n]
END
cat >"$NETDIR/share/peer" <<'END'
import os, socket, sys, threading
sys.path.insert(0, "/share")
from messages import message, LARGEST
path = sys.argv[1]
s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); s.bind(path); s.listen()
c, _ = s.accept()
s.close()
sent = 0
def write():
    global sent
    while not os.path.exists(path + ".stop"):
        c.send(message(sent))
        sent += 1
    c.send(b"stop")
threading.Thread(target=write).start()
came = 0
while (d := c.recv(LARGEST + 1)) != b"stop":
    if d != message(came):
        print("message", came, "has", len(d), "bytes:", d[:16], "for", len(message(came)), flush=True)
        os._exit(1)
    came += 1
    if os.path.exists(path + ".look"):
        with open(path + ".new", "w") as f: print(came, file=f)
        os.rename(path + ".new", path + ".came")
        os.unlink(path + ".look")
print("all" if came == sent else "%d of %d" % (came, sent), c.recv(1), flush=True)
END
cat >"$NETDIR/share/echo" <<'END'
import socket, sys
sys.path.insert(0, "/share")
from messages import LARGEST
c = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); c.connect(sys.argv[1])
d = b""
while d != b"stop":
    d = c.recv(LARGEST + 1)
    c.send(d)
END

begin() # NAME
{
	on n1 python3 /share/peer "/run/$1" >"$TMP/$1" 2>&1 &
	wait_for "the program of n1" 5 on n1 test -S "/run/$1"
	on n1 ssi-run --detach --name "$1" python3 /share/echo "/run/$1"
	wait_get n1 apps ".[] | select(.app == \"$1\").state" running
}
came() { [ ! -s "$TMP/$1" ] || fail "$(cat "$TMP/$1")"; on n1 test -e "/run/$1.came"; }
check_progress() # NAME: wait until more messages are echoed
{
	on n1 touch "/run/$1.look"
	wait_for "$1 makes progress" 10 came "$1"
	on n1 rm "/run/$1.came"
}
end() # NAME
{
	on n1 touch "/run/$1.stop"
	wait_for "the end of $1" 10 grep -q . "$TMP/$1"
	assert_eq "$(cat "$TMP/$1")" "all b''"
	wait_get n1 apps "[.[] | select(.app == \"$1\")] | length" 0
}

step "both ends of a SOCK_SEQPACKET connection write continuously"
begin packets
for to in n2 n3 n1; do
	on n1 netctl migrate packets $to
	check_progress packets
done
end packets

step "a SOCK_SEQPACKET server is reachable from its home node right after each migration"
cat >"$NETDIR/share/serve" <<'END'
import socket, sys, threading
s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); s.bind(sys.argv[1]); s.listen()
def echo(c):
    while (d := c.recv(99)) != b"stop": c.send(d)
while True: threading.Thread(target=echo, args=(s.accept()[0],)).start()
END
cat >"$NETDIR/share/ask" <<'END'
import socket, sys
c = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); c.connect(sys.argv[1])
asked = [b"one", b"", b"three"]
for d in asked: c.send(d)
got = [c.recv(99) for d in asked]
print(got == asked or got)
c.send(b"stop")
END
on n1 ssi-run --detach --name served python3 /share/serve /run/served
wait_for "the server" 10 on n1 test -S /run/served
for to in n2 n3 n2 n3 n2 n3 n1; do
	on n1 netctl migrate served $to
	assert_eq "$(on n1 timeout 20 python3 /share/ask /run/served)" True
done
on n1 netctl signal served KILL

step "a migrated application connects to a SOCK_SEQPACKET server on its home node"
on n1 mkdir /run/calls
on n1 python3 /share/serve /run/calls/server &
wait_for "the server" 10 on n1 test -S /run/calls/server
on n1 ssi-run --detach --name calls sh -c 'until [ -e /share/call ]; do sleep 0.05; done; python3 /share/ask /run/calls/server; sleep 1000'
wait_get n1 apps '.[] | select(.app == "calls").state' running
on n1 netctl migrate calls n2
touch "$NETDIR/share/call"
told() { on n1 netctl logs calls | has '^True$'; }
wait_for "its answers" 20 told
on n1 netctl signal calls KILL

# `passes PATH [named]` passes one end of three socket pairs to `passed PATH [named]`, and sends each line
# of its input through the other ends. With "named", the application also has a bound datagram socket that
# is connected to one of `passes`.
cat >"$NETDIR/share/passes" <<'END'
import os, socket, sys, time
path, named = sys.argv[1], len(sys.argv) > 2
TYPES = [socket.SOCK_STREAM, socket.SOCK_SEQPACKET, socket.SOCK_DGRAM]
if named:
    by_name = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); by_name.bind(path + "-name"); by_name.settimeout(20)
s = socket.socket(socket.AF_UNIX); s.bind(path); s.listen()
pairs = [socket.socketpair(socket.AF_UNIX, t) for t in TYPES]
c, _ = s.accept()
socket.send_fds(c, [b"pairs"], [p[1].fileno() for p in pairs])
c.recv(1)
for p in pairs: p[1].close()
c.close()
s.close()
def ask(text):
    for own, _ in pairs:
        own.settimeout(20)
        for d in (text, b"", b"three"):
            if not d and own.type == socket.SOCK_STREAM: continue
            own.send(d)
            if (came := own.recv(99)) != d: return "%s: %s for %s" % (own.type, came, d)
    if not named: return text.decode()
    by_name.sendto(text, path + "-app")
    return "%s from %s" % by_name.recvfrom(99)
def how(own):
    if own.type != socket.SOCK_DGRAM: return own.recv(99)
    try: # a datagram socket reports a closed peer only on send
        while True:
            own.send(b"?")
            time.sleep(0.01)
    except OSError as e: return type(e).__name__
for line in sys.stdin:
    print(ask(line.strip().encode()) if line != "end\n" else [how(own) for own, _ in pairs], flush=True)
END
cat >"$NETDIR/share/passed" <<'END'
import select, socket, sys
path, named = sys.argv[1], len(sys.argv) > 2
c = socket.socket(socket.AF_UNIX); c.connect(path)
_, fds, _, _ = socket.recv_fds(c, 99, 3)
socks = [socket.socket(fileno=fd) for fd in fds]
if named:
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(path + "-app"); s.connect(path + "-name")
    socks.append(s)
c.send(b".")
c.close()
while True:
    for s in select.select(socks, [], [])[0]: s.send(s.recv(99))
END
asked=0
pass_pairs() # PATH [named] -- CMD...: run `passes` under CMD, and `passed` as an application
{
	local path=$1 named=''
	[ "$2" = -- ] || { named=$2; shift; }
	shift 2
	rm -f "$TMP/passes"
	mkfifo "$TMP/passes"
	"$@" python3 /share/passes "$path" $named <"$TMP/passes" >"$TMP/said" 2>&1 &
	exec 7>"$TMP/passes"
	wait_for "the program that passes them" 20 on n1 test -S "$path"
	on n1 ssi-run --detach --name passed python3 /share/passed "$path" $named
	asked=0
}
ask() # REQUEST REPLY
{
	asked=$((asked + 1))
	echo "$1" >&7
	said() { [ "$(wc -l <"$TMP/said")" -ge $asked ]; }
	wait_for "answer $asked" 20 said
	assert_eq "$(tail -n 1 "$TMP/said")" "$2"
}

step "socket pairs shared with a host program, and a bound datagram socket, survive migration"
pass_pairs /run/passes named -- on n1
ask first "b'first' from /run/passes-app"
for to in n3 n1 n2; do
	on n1 netctl migrate passed $to
	ask "on-$to" "b'on-$to' from /run/passes-app"
done
on n1 netctl signal passed KILL
ask end "[b'', b'', 'ConnectionRefusedError']"

step "socket pairs between two applications survive the migration of both"
wait_get n1 apps '[.[] | select(.app == "passed")] | length' 0
pass_pairs /run/pairs -- on n1 ssi-run --name passes
ask first first
for move in "passed n2" "passes n3" "passed n3" "passes n1" "passed n1"; do
	# shellcheck disable=SC2086
	on n1 netctl migrate $move
	ask "${move/ /-}" "${move/ /-}"
done
