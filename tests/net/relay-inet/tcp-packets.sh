#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies packet forwarding for loopback TCP connections that are split across two nodes. A program on n1
# exchanges data with an echo client. The client's socket is saved with TCP_REPAIR and recreated on other
# nodes, as in a restore, and the test sends ssi-streams the requests that supervisors would send.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

for n in n1 n2 n3; do
	on $n ssi-streams $n &
	wait_for "ssi-streams of $n" 5 on $n test -S /run/netssi/streams.sock
done

# `peer ADDRESS PORT NAME`: send sequence numbers and check the echo. When NAME.stop exists, shut down
# writing and keep reading. Send nothing while NAME.idle exists.
cat >"$NETDIR/share/peer" <<'END'
import os, socket, struct, sys, threading, time
addr, port, name = sys.argv[1], int(sys.argv[2]), "/share/" + sys.argv[3]
s = socket.create_server((addr, port), family=socket.AF_INET6 if ":" in addr else socket.AF_INET)
c, _ = s.accept()
s.close()
sent = 0
def write():
    global sent
    while not os.path.exists(name + ".stop"):
        if os.path.exists(name + ".idle"):
            time.sleep(0.01)
            continue
        c.sendall(b"".join(struct.pack(">Q", sent + i) for i in range(500)))
        sent += 500
    c.shutdown(socket.SHUT_WR)
def ended(of):
    if of.exc_type is BrokenPipeError: return # the other thread received the real error
    print(of.exc_type.__name__, flush=True)
    os._exit(1)
threading.excepthook = ended
sys.excepthook = lambda kind, what, at: ended(threading.ExceptHookArgs((kind, what, at, None)))
writer = threading.Thread(target=write)
writer.start()
came, rest = 0, b""
while d := c.recv(1 << 20):
    rest += d
    n = len(rest) // 8
    for i, v in enumerate(struct.unpack(">%dQ" % n, rest[:n * 8])):
        if v != came + i:
            print("at", came + i, "came", v, flush=True)
            os._exit(1)
    came += n
    rest = rest[n * 8:]
    if os.path.exists(name + ".look"):
        with open(name + ".new", "w") as f: print(came, file=f)
        os.rename(name + ".new", name + ".came")
        os.unlink(name + ".look")
writer.join() # the kernel reports a socket error to only one thread
print("all" if came == sent and not rest else "the end after %d of %d" % (came, sent), flush=True)
os._exit(0)
END

# `echo NAME ADDRESS PORT` echoes data on a new connection, and `echo NAME` on the connection saved in
# NAME.state. When NAME.leave appears, which names the target node, save the connection in NAME.state and
# exit.
cat >"$NETDIR/share/echo" <<'END'
import array, fcntl, json, os, pickle, select, socket, struct, sys, tempfile, termios, time
TCP, REPAIR, QUEUE, SEQ, OPTIONS, TIMESTAMP, WINDOW = socket.IPPROTO_TCP, 19, 20, 21, 22, 24, 29
STAYS, WENT, RUNS, UNDONE, PART, MEET = 4, 5, 6, 7, 10, 11
app, name = sys.argv[1], "/share/" + sys.argv[1]

def ask(op, entries=None, node=""):
    """Send a request to ssi-streams and return the updated entries."""
    s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    s.connect("/run/netssi/streams.sock")
    with tempfile.TemporaryFile() as f:
        f.write(json.dumps(entries).encode()); f.flush()
        s.sendmsg([struct.pack("=III64s64s116x", 1, op, 0, app.encode(), node.encode())],
                  [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [f.fileno()]))] if entries else [])
        err, = struct.unpack("=i", s.recv(4))
        assert err == 0, os.strerror(-err)
        f.seek(0)
        return json.loads(f.read()) if entries else None

def text(a): return ("[%s]:%d" if ":" in a[0] else "%s:%d") % a[:2]
def get(c, what): return struct.unpack("=I", c.getsockopt(TCP, what, 4))[0]
def put(c, what, value): c.setsockopt(TCP, what, struct.pack("=I", value & 0xffffffff))
def waiting(c, what): return struct.unpack("i", fcntl.ioctl(c, what, b"\0" * 4))[0]
def peek(c, n): return c.recv(n, socket.MSG_PEEK | socket.MSG_DONTWAIT) if n else b""

def take(c):
    s = {"family": c.family, "own": c.getsockname(), "other": c.getpeername()}
    s["list"] = ask(PART, [{"own": text(s["own"]), "other": text(s["other"])}])
    c.setsockopt(TCP, REPAIR, 1)
    info = c.getsockopt(TCP, socket.TCP_INFO, 8)
    s["wscale"], s["mss"] = info[6], get(c, socket.TCP_MAXSEG)
    s["stamp"], s["window"] = get(c, TIMESTAMP), c.getsockopt(TCP, WINDOW, 20)
    unsent = waiting(c, 0x894B)
    for queue, unread in (1, waiting(c, termios.FIONREAD)), (2, waiting(c, termios.TIOCOUTQ)):
        put(c, QUEUE, queue)
        s[queue] = get(c, SEQ) - unread, peek(c, unread)
        assert len(s[queue][1]) == unread
    s["sent"] = len(s[2][1]) - unsent
    c.close()
    return s

def make(s):
    ask(MEET, s["list"])
    with open(name + ".met", "w"): pass
    c = socket.socket(s["family"])
    c.setsockopt(TCP, REPAIR, 1)
    c.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    for force in 32, 33: c.setsockopt(socket.SOL_SOCKET, force, 8 << 20)
    for queue in 1, 2:
        put(c, QUEUE, queue)
        put(c, SEQ, s[queue][0])
    c.bind(s["own"])
    c.connect(s["other"])
    scale = (s["wscale"] & 15) | (s["wscale"] >> 4) << 16
    c.setsockopt(TCP, OPTIONS, b"".join(struct.pack("=II", *o) for o in ((2, s["mss"]), (3, scale), (4, 0), (8, 0))))
    put(c, TIMESTAMP, s["stamp"])
    put(c, QUEUE, 1)
    if s[1][1]: c.sendall(s[1][1])
    put(c, QUEUE, 2)
    if s["sent"]: c.sendall(s[2][1][:s["sent"]])
    c.setsockopt(TCP, WINDOW, s["window"])
    c.setsockopt(TCP, REPAIR, 0)
    ask(RUNS)
    if s[2][1][s["sent"]:]: c.sendall(s[2][1][s["sent"]:])
    return c

def refused(entries, op=MEET):
    try: ask(op, entries)
    except AssertionError as e: return str(e)

if app == "refused":
    taken, other = sys.argv[2:]
    print(refused([{"own": other, "other": taken, "node": "n2"}]), refused([{"own": taken, "other": other, "node": "n1"}] * 4097),
          refused([{"own": taken, "other": "localhost:1", "node": "n1"}]), refused([{"own": taken, "other": other}]), sep="|")
    sys.exit()
if len(sys.argv) > 2:
    c, back, over = socket.create_connection((sys.argv[2], int(sys.argv[3]))), b"", False
else:
    with open(name + ".state", "rb") as f: s = pickle.load(f)
    c, back, over = make(s), s["back"], s["over"]
print("here", flush=True)
c.setblocking(False)
while back or not over:
    r, w, _ = select.select([c] if len(back) < 1 << 20 and not over else [], [c] if back else [], [], 0.01)
    if r:
        d = c.recv(1 << 20)
        back, over = back + d, not d
    if w: back = back[c.send(back):]
    if os.path.exists(name + ".leave"):
        with open(name + ".leave") as f: node = f.read().strip()
        s = take(c)
        with open(name + ".state", "wb") as f: pickle.dump({**s, "back": back, "over": over}, f)
        os.unlink(name + ".leave")
        while not os.path.exists(name + ".met"): time.sleep(0.001)
        os.unlink(name + ".met")
        ask(WENT, node=node)
        sys.exit()
END

begin() # NAME ADDRESS PORT
{
	on n1 python3 /share/peer "$2" "$3" "$1" >"$TMP/$1" 2>&1 &
	wait_for "the program of n1" 5 listens "$3"
	on n1 python3 /share/echo "$1" "$2" "$3" >"$TMP/$1.echo" 2>&1 &
	wait_for "the application is connected" 5 grep -q here "$TMP/$1.echo"
}
listens() { on n1 ss -Htln "sport = :$1" | has .; }
came() { [ ! -s "$TMP/$1" ] || fail "$(cat "$TMP/$1")"; [ -e "$NETDIR/share/$1.came" ]; }
check_progress() # NAME: wait until more data is echoed
{
	touch "$NETDIR/share/$1.look"
	wait_for "$1 makes progress" 5 came "$1"
	rm "$NETDIR/share/$1.came"
}
left() { [ ! -e "$NETDIR/share/$1.leave" ]; }
move() # NAME FROM TO
{
	echo "$3" >"$NETDIR/share/$1.new" && mv "$NETDIR/share/$1.new" "$NETDIR/share/$1.leave"
	wait_for "the client leaves $2" 5 left "$1"
	rm "$TMP/$1.echo"
	on "$3" python3 /share/echo "$1" >"$TMP/$1.echo" 2>&1 &
	wait_for "the client runs on $3" 5 test -s "$TMP/$1.echo"
	assert_eq "$(cat "$TMP/$1.echo")" here
}

# taken NODE: count the flows (one per direction) whose packets are redirected to ssi-streams on NODE.
taken()
{
	# shellcheck disable=SC2016
	on "$1" sh -c 'awk "/^key_size:/ {key = \$2} /^map_id:/ && key == 36 {print \$2}" /proc/$(pidof ssi-streams)/fdinfo/* | sort -u |
		xargs bpftool -j map dump id' | jq length
}
same_taken() { [ "$(taken "$1")" = "$2" ]; }
# Succeed if the BPF program on lo is idle, that is, passes all packets untouched.
rests()
{
	# shellcheck disable=SC2016
	on "$1" sh -c 'awk "/^map_id:/ {print \$2}" /proc/$(pidof ssi-streams)/fdinfo/* | sort -u |
		while read -r id; do bpftool -j map dump id "$id"; done' | jq '.[].formatted.value[".bss"]?[0].rests == 1' | has true
}
resets() { on "$1" nstat -asz TcpOutRsts | awk '/TcpOutRsts/ {print $2}'; }
devices() { on "$1" ip -o link show | grep -c ssi-lo || :; }
one_each() { [ "$(devices "$1") $(programs "$1")" = "1 1" ]; }
programs() { on "$1" bpftool -j net show dev lo | jq '[.[].tc[] | select(.name == "loopback_out")] | length'; }

others=0
for addr in 127.0.0.1 ::1; do
	step "both ends write continuously over $addr"
	begin "busy$addr" $addr 5000
	check_progress "busy$addr"
	[ $addr != 127.0.0.1 ] || wait_for "the BPF program on lo of n1 is idle before any split" 5 rests n1
	at=n1
	for to in n2 n3 n1 n3 n2; do
		move "busy$addr" $at $to
		at=$to
		check_progress "busy$addr"
		[ $to != n1 ] || assert_eq "$(taken n1)" $others "redirected flows after returning home"
		[ $to$others != n10 ] || wait_for "the BPF program on lo of n1 is idle" 5 rests n1
		[ $to = n1 ] || ! rests n1 || fail "the BPF program on lo of n1 is idle although a connection is split"
	done
	before=$(resets n2)
	check_progress "busy$addr"
	assert_eq "$(resets n2)" "$before" "resets for packets that went past ssi-streams"
	others=2
done

step "the transfer continues across a netd restart on either node"
for n in n1 n2; do
	cluster netd $n stop
	cluster netd $n start
done
for addr in 127.0.0.1 ::1; do
	check_progress "busy$addr"
	touch "$NETDIR/share/busy$addr.stop"
	wait_for "the connection ends" 10 grep -q . "$TMP/busy$addr"
	assert_eq "$(cat "$TMP/busy$addr")" all
done

step "invalid requests are refused and change nothing"
begin kept 127.0.0.1 5001
ends=$(on n1 ss -Htn "sport = :5001" | awk '{print $4, $5}')
# shellcheck disable=SC2086
assert_eq "$(on n1 python3 /share/echo refused $ends)" "Address already in use|Argument list too long|Invalid argument|Invalid argument"
check_progress kept

step "when a node or its ssi-streams fails, the peer is reset, whether it is writing or idle"
touch "$NETDIR/share/silent.idle" "$NETDIR/share/mute.idle"
begin silent 127.0.0.1 5002
begin mute 127.0.0.1 5003
move kept n1 n2
move mute n1 n2
move silent n1 n3
check_progress kept
on n2 pkill -KILL -x ssi-streams
wait_for "netd has replaced it, and nothing is left behind" 10 one_each n2
cluster kill n3
for name in kept mute silent; do
	wait_for "the end of $name" 65 grep -q . "$TMP/$name"
	assert_eq "$(cat "$TMP/$name")" ConnectionResetError
done

step "entries of closed connections are removed"
wait_for "no flows remain" 65 same_taken n1 0
