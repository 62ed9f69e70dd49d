#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies loopback TCP connections between an application and a host program in every state: idle, with
# unread or unsent data, and half-closed. Connections are opened in both directions and from the application
# to itself. All must survive migration, whether the ends start on one node or on two. No byte may be lost,
# duplicated or reordered, and every EOF must arrive.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `ends app`, `ends peer`: listen and connect to the other side. Run each of STEPS when a file of that name
# appears in /share, and write the result.
cat >"$NETDIR/share/ends" <<'END'
import json, os, socket, sys, threading, time
me = sys.argv[1]
other = {"app": "peer", "peer": "app"}[me]
PORT = {"app": 6001, "peer": 6002}
ADDRESSES = "127.0.0.1", "::1"
STATES = "nobody nobody", "both nobody", "both app", "both peer", "peer peer", "app app", "nobody peer"  # which end sends, and which end then shuts down
STEPS = "connect-together", "look-apart", "connect-apart", "look-together"
TEXT = bytes(i % 251 for i in range(251 * 4000))
BEFORE, AFTER = 300000, 5000  # bytes; BEFORE exceeds the peer's receive buffer

class Connection:
    def __init__(self, name, socket):
        self.name, self.socket, self.sent, self.came = name, socket, 0, 0
        sends, ends = name.split()[-2:]
        if sends in (me, "both"): self.fill()
        self.ended = ends == me
        if self.ended: socket.shutdown(1)
    def fill(self):
        """Send BEFORE bytes, or until the send buffer is full."""
        self.socket.setblocking(False)
        try:
            while self.sent < BEFORE: self.sent += self.socket.send(TEXT[self.sent:BEFORE])
        except BlockingIOError: pass
        self.socket.setblocking(True)
    def say_rest(self):
        self.socket.sendall(TEXT[self.sent:self.sent + AFTER])
        self.sent += AFTER
        self.socket.shutdown(socket.SHUT_WR)
    def look(self):
        writer = threading.Thread(target=(lambda: None) if self.ended else self.say_rest)
        writer.start()
        while d := self.socket.recv(1 << 16):
            assert d == TEXT[self.came:self.came + len(d)], f"{self.name}: wrong behind {self.came}"
            self.came += len(d)
        writer.join()

def listen(address):
    s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind((address, PORT[me])); s.listen(64)
    return s

def call(address, to, state):
    s = socket.create_connection((address, PORT[to]))
    name = f"{address} {me} calls {to} {state}"
    s.sendall(name.ljust(64).encode())
    return Connection(name, s)

def accept(listener):
    s, _ = listener.accept()
    return Connection(s.recv(64, socket.MSG_WAITALL).decode().strip(), s)

def connect():
    all = []
    for address, listener in zip(ADDRESSES, listeners):
        all += [call(address, other, state) for state in STATES]
        all += [accept(listener) for state in STATES]
        if me == "app": all += [call(address, me, "both nobody"), accept(listener)]
    return all

def look(all):
    threads = [threading.Thread(target=c.look) for c in all]
    for t in threads: t.start()
    for t in threads: t.join()

listeners = [listen(a) for a in ADDRESSES]
for step in STEPS:
    while not os.path.exists("/share/" + step): time.sleep(0.01)
    if step.startswith("connect"): all = connect()
    else: look(all)
    with open(f"/share/{me}.new", "w") as f: json.dump([[c.name, c.sent, c.came] for c in all], f)
    os.rename(f"/share/{me}.new", f"/share/{me}-{step}")
END
# Check that each end received exactly what the other end sent.
cat >"$TMP/compare" <<'END'
import collections, json, sys
ends = collections.defaultdict(list)
for name in sys.argv[1:]:
    with open(name) as f:
        for c, sent, came in json.load(f): ends[c].append((sent, came))
assert len(ends) == 30, sorted(ends)
for c, ((sent, came), back) in ends.items(): assert back == (came, sent), (c, sent, came, back)
assert sum(sent for two in ends.values() for sent, _ in two) > 5000000, ends
END

both() # STEP: run STEP in the application and in the host program
{
	touch "$NETDIR/share/$1"
	for who in app peer; do
		wait_for "$who: $1" 30 test -e "$NETDIR/share/$who-$1"
	done
	case $1 in look*) python3 "$TMP/compare" "$NETDIR/share/"{app,peer}-"$1" ;; esac
}

at_exit "rm -f '$NETDIR/share/'{ends,{,app-,peer-}{connect,look}-{together,apart}}"
on n1 python3 /share/ends peer &
on n1 ssi-run --detach --name app python3 /share/ends app
listen() { on n1 ss -Hltn | grep -c ':600[12] ' | has 4; }
wait_for "both programs are ready" 20 listen

step "the application migrates away from its peer"
both connect-together
on n1 netctl migrate app n2
assert_eq "$(on n2 ss -Htn state close-wait | awk '$1 == 1' | grep -c ':600[12]')" 4 "half-closed connections without unread data"
both look-apart

step "connections opened across nodes survive further migrations, including back to the home node"
both connect-apart
on n1 netctl migrate app n3
on n1 netctl migrate app n1
both look-together
