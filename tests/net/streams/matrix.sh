#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies local connections of every kind and in every state while their ends migrate at random. Set SEED=N
# to choose the sequence. Messages are numbered in both directions, and none may be lost, duplicated or
# reordered. The only exception is that UDP datagrams may be reordered, because those that the previous node
# has queued can arrive after later ones.
. "${TEST_TOP:?}/tests/net/lib.sh"
SEED=${SEED:-1}
ROUNDS=${ROUNDS:-24}
cluster_up
cluster_vip
tmpdir

# `end KIND NAME serve|call`: write numbered messages and check the received ones. Files named
# /share/NAME.ROLE.FLAG control it:
#   .quiet  do not write
#   .deaf   do not read
#   .stop   shut down writing and read to EOF
#   .look   write the number of received messages to .came
cat >"$NETDIR/share/end" <<'END'
import os, socket, struct, sys, threading, time
kind, name, role = sys.argv[1:4]
me = "/share/%s.%s" % (name, role)
PORT = 5432
FAMILY = {"tcp4": (socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", PORT)),
          "tcp6": (socket.AF_INET6, socket.SOCK_STREAM, ("::1", PORT)),
          "stream": (socket.AF_UNIX, socket.SOCK_STREAM, "/run/%s.sock" % name),
          "abstract": (socket.AF_UNIX, socket.SOCK_STREAM, "\0" + name),
          "seqpacket": (socket.AF_UNIX, socket.SOCK_SEQPACKET, "/run/%s.sock" % name),
          "datagram": (socket.AF_UNIX, socket.SOCK_DGRAM, "/run/%s.sock" % name),
          "udp": (socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", PORT))}
WHOLE = ("seqpacket", "datagram", "udp")  # kinds that preserve message boundaries

def told(what):
    return os.path.exists(me + what)

def say(what, text):
    with open(me + ".new", "w") as f:
        f.write(text + "\n")
    os.rename(me + ".new", me + what)

def may_be_refused(call, *args):
    """A UDP peer exits when it has received everything, and later acknowledgements cause an error here."""
    while True:
        try:
            return call(*args)
        except ConnectionRefusedError:
            if kind != "udp" or not told(".stop"):
                raise

def wrong(*why):
    say(".result", "wrong: " + " ".join(map(str, why)))
    os._exit(1)

# A socket-like wrapper for two named pipes.
class Pipes:
    def __init__(self):
        names = ["/run/%s.%s" % (name, way) for way in ("there", "back")]
        if role == "serve":
            for n in names:
                os.mkfifo(n)
            say(".listens", "")
            self.reads = os.open(names[0], os.O_RDONLY)
            self.writes = os.open(names[1], os.O_WRONLY)
        else:
            self.writes = os.open(names[0], os.O_WRONLY)
            self.reads = os.open(names[1], os.O_RDONLY)
    def recv(self, n):
        return os.read(self.reads, n)
    def sendall(self, d):
        while d:
            d = d[os.write(self.writes, d):]
    def shutdown(self, how):
        os.close(self.writes)

def connect():
    if kind == "fifo":
        return Pipes()
    family, type, address = FAMILY[kind]
    s = socket.socket(family, type)
    if role == "call":
        if kind == "datagram":
            s.bind("/run/%s.caller" % name)
        s.connect(address)
        if type == socket.SOCK_DGRAM:
            s.send(b"hello")
        return s
    if family != socket.AF_UNIX:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(address)
    if type == socket.SOCK_DGRAM:
        say(".listens", "")
        s.connect(s.recvfrom(9)[1])
        return s
    s.listen()
    say(".listens", "")
    c, _ = s.accept()
    s.close()
    return c

# Message lengths vary so that a lost message boundary is detected.
def message(n):
    return struct.pack(">QI", n, n * 7919 % 3000) + bytes([n % 251]) * (n * 7919 % 3000)

c = connect()
sent = came = heard = 0  # heard: messages that the peer acknowledged; at most 20 are in flight, so UDP must lose none
def write():
    global sent
    try:
        while not told(".stop"):
            if told(".quiet"):
                time.sleep(0.01)
                continue
            for _ in range(50 if kind != "udp" else 1):
                c.sendall(message(sent))
                sent += 1
            while kind == "udp" and sent - heard >= 20 and not told(".stop"):
                time.sleep(0.001)
        if kind in ("datagram", "udp"):
            c.send(b"")
        else:
            c.shutdown(socket.SHUT_WR)
    except OSError as e:
        wrong("writing", sent, e)
writer = threading.Thread(target=write)
writer.start()

# Yield complete messages in the order of arrival.
def messages():
    global heard
    rest = b""
    while True:
        while told(".deaf"):
            time.sleep(0.01)
        d = may_be_refused(c.recv, 65536)
        if not d:
            break
        if kind == "udp" and len(d) == 8:
            heard = max(heard, struct.unpack(">Q", d)[0])
            continue
        if kind in WHOLE:
            yield d
            continue
        rest += d
        at = 0
        while len(rest) - at >= 12 and len(rest) - at >= 12 + struct.unpack_from(">I", rest, at + 8)[0]:
            length = 12 + struct.unpack_from(">I", rest, at + 8)[0]
            yield rest[at:at + length]
            at += length
        rest = rest[at:]
    if rest:
        wrong("the end within a message,", len(rest), "bytes")

early = set()
def is_next(m):
    """Check the order. UDP may deliver any of the 20 datagrams in flight."""
    n = struct.unpack_from(">Q", m)[0]
    if kind != "udp":
        return not early and m == message(came)
    if m != message(n) or n in early or not came <= n < came + 20:
        return False
    early.add(n)
    return True

try:
    for m in messages():
        if not is_next(m):
            wrong("at", came, "came", struct.unpack_from(">Q", m)[0], "of", len(m), "bytes")
        came += not early
        while came in early:
            early.remove(came)
            came += 1
        if kind == "udp":
            may_be_refused(c.send, struct.pack(">Q", came))
        if told(".look"):
            os.unlink(me + ".look")
            say(".came", str(came))
except OSError as e:
    wrong("reading", came, e)
writer.join()
say(".result", "%d %d" % (sent, came))
END

RANDOM=$SEED
# Set `picked` instead of printing it, because a subshell would not advance the random sequence.
pick() { local all=("$@"); picked=${all[RANDOM % $#]}; }
flag() { touch "$NETDIR/share/$name.$1"; }
unflag() { rm -f "$NETDIR/share/$name.$1"; }
is_there() { test -e "$NETDIR/share/$name.$1"; }

# The server is either an application or a host program, which does not migrate.
start() # ROLE KIND
{
	if [ "$1" = serve ] && [ $host = program ]; then
		on n1 python3 /share/end "$2" "$name" serve &
	else
		on n1 ssi-run --detach --name "$name-$1" python3 /share/end "$2" "$name" "$1"
	fi
}

move() # ROLE NODE
{
	on "$VIA" netctl migrate "$name-$1" "$2" >"$TMP/$1.move" 2>&1 || fail "round $round (SEED=$SEED): $(cat "$TMP/$1.move")"
}

# Break all connections between the nodes, including netd's.
cut() { on n1 ss -K state established dst 10.77.0.0/24 >"$TMP/cut" 2>&1 || :; }

# Wait until each end that is able to receive has received another message.
check_progress()
{
	local role other
	for role in serve call; do
		other=$([ $role = serve ] && echo call || echo serve)
		! is_there $role.deaf && ! is_there "$other.quiet" && ! is_there "$other.stop" || continue
		[ "$kind" != udp ] || ! is_there "$other.deaf" || continue # the UDP sender waits for acknowledgements
		flag $role.look
		wait_for "$role of round $round (SEED=$SEED) makes progress: $what" 15 came $role
		unflag $role.came
	done
}
came() { ! is_there "$1.result" || fail "round $round (SEED=$SEED), $what: $1 says $(cat "$NETDIR/share/$name.$1.result")"; is_there "$1.came"; }

socket_states()
{
	local node
	for node in n1 n2 n3; do
		echo "$node: $(on $node nstat -as 'Udp*Err*' UdpNoPorts 'Icmp*Unreach*' | awk '!/^#/ { print $1, $2 }' | xargs)"
		on $node ss -Huanm src 127.0.0.1
		on $node ss -Htanoep "( sport 5432 or dport 5432 )"
	done
}
at_exit '[ $rc = 0 ] || socket_states'

VIA=n1
for ((round = 1; round <= ROUNDS; round++)); do
	pick ${KINDS:-tcp4 tcp6 udp stream abstract seqpacket datagram fifo}
	kind=$picked
	pick application program
	host=$picked name=r$round
	step "round $round: $kind, served by $([ $host = program ] && echo "a program of n1" || echo "an application")"
	start serve $kind
	wait_for "the server" 10 is_there serve.listens
	start call $kind
	what="before any move"
	check_progress
	for ((i = 0; i < 6; i++)); do
		pick serve call
		side=$picked
		states=(quiet deaf none none none)
		[ $i -lt 4 ] || [ "$kind" = udp ] || states+=(stop stop)
		pick "${states[@]}"
		state=$picked
		[ "$state" != stop ] || side=serve # the application exits once both ends have shut down
		[ $state = none ] || flag "$side.$state"
		pick call serve both
		who=$picked
		[ $host = application ] || who=call
		pick n1 n2 n3
		to=$picked
		pick n1 n2 n3
		to2=$picked
		pick yes no no no
		what="$side $state; $who to $to $to2; carriers cut: $picked"
		echo "$what"
		case $who in
		both)
			move serve $to2 &
			other=$!
			move call $to
			wait $other || fail "$what"
			;;
		*) move $who $to ;;
		esac
		# UDP datagrams in flight are lost when the inter-node connection breaks, as on any network.
		[ $picked = no ] || [ $kind = udp ] || cut
		check_progress
		unflag "$side.quiet"
		unflag "$side.deaf"
	done
	flag serve.stop
	flag call.stop
	wait_for "the end of the server" 20 is_there serve.result
	wait_for "the end of the caller" 20 is_there call.result
	read -r sent got <"$NETDIR/share/$name.serve.result"
	assert_eq "$(cat "$NETDIR/share/$name.call.result")" "$got $sent" "SEED=$SEED, round $round: what came, and was sent"
done
