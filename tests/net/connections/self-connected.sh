#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies TCP connections from an application to itself, over IPv4 loopback, IPv6 loopback and the VIP. In
# every connection state, migration and checkpoint lose no data in flight, and open connections keep
# working.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

cat >"$NETDIR/share/pairs" <<'END'
# "make" creates connections to this program in every state. "check" reads the data in flight in both
# directions, uses the connections that are still open, and reports the broken ones.
import hashlib, os, socket, sys, time

def fill(s, n):
    """Send up to n bytes without blocking and return the hash of the sent data."""
    sent = hashlib.md5()
    s.setblocking(False)
    while n:
        data = os.urandom(min(n, 30000))
        try:
            took = s.send(data)
        except BlockingIOError:
            break
        sent.update(data[:took])
        n -= took
    s.setblocking(True)
    return sent

LIMIT = 20  # seconds
SHAPES = {  # client bytes, server bytes, flags (c, s: that end shuts down; C: client closes; a: not accepted)
    "idle": (0, 0, ""),
    "unread": (2000, 3000, ""),
    "full": (1 << 30, 1 << 30, ""),
    "half-closed": (100, 100, "c"),
    "half-closed-full": (1 << 30, 100, "c"),
    "half-closed-by-server": (100, 1 << 30, "s"),
    "closing-full": (1 << 30, 1 << 30, "cs"),
    "closing-one-full": (100, 1 << 30, "cs"),
    "closed": (1000, 0, "C"),
    "waits": (1000, 0, "a"),
    "waits-half-closed": (1000, 0, "ac"),
    "waits-closed": (1000, 0, "aC"),
    "waits-full": (1 << 30, 0, "a"),
}

class Pair:
    def __init__(self, host, listener, name):
        up, down, how = SHAPES[name]
        self.name, self.how, self.listener = host + " " + name, how, listener
        self.client = socket.create_connection((host, listener.getsockname()[1]))
        self.server = None if "a" in how else listener.accept()[0]
        for s in (self.client, self.server or self.client):
            for buffer in (socket.SO_SNDBUF, socket.SO_RCVBUF):
                s.setsockopt(socket.SOL_SOCKET, buffer, 100000)
        self.up, self.down = fill(self.client, up), self.server and fill(self.server, down)
        if "c" in how:
            self.client.shutdown(socket.SHUT_WR)
        if "s" in how:
            self.server.shutdown(socket.SHUT_WR)
        if "C" in how:
            self.client.close()

    def drain(self, ends):
        """Read both ends until the expected data or EOF has arrived."""
        got, quiet = {s: hashlib.md5() for s in ends}, {s: False for s in ends}
        until = time.time() + LIMIT
        while not all(quiet.values()):
            for s in ends:
                s.setblocking(False)
                try:
                    data = s.recv(1 << 20)
                except BlockingIOError:
                    if got[s].digest() == ends[s].digest() and not self.ends(s):
                        quiet[s] = True
                    if time.time() > until:
                        return "does not come"
                    time.sleep(0.001)
                    continue
                got[s].update(data)
                if not data:
                    if not self.ends(s):
                        return "ended"
                    quiet[s] = True
                s.setblocking(True)
        return "" if all(got[s].digest() == ends[s].digest() for s in ends) else "other data"

    def ends(self, s):
        return any(x in self.how for x in ("cC" if s is self.server else "s"))

    def check(self):
        if not self.server:
            self.listener.settimeout(LIMIT)
            self.server = self.listener.accept()[0]
            self.down = hashlib.md5()
        ends = {self.server: self.up}
        if "C" not in self.how:
            ends[self.client] = self.down
        wrong = self.drain(ends)
        if wrong:
            return wrong
        for a, b in ((self.client, self.server), (self.server, self.client)):
            if "C" not in self.how and not self.ends(b):
                a.settimeout(LIMIT)
                b.settimeout(LIMIT)
                a.sendall(b"more")
                if b.recv(100) != b"more":
                    return "does not go on"
        return ""

def listener(host, port):
    s = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind((host, port))
    s.listen(64)
    return s

control = listener("0.0.0.0", 7001)
hosts = {host: listener(host, 7100 + i) for i, host in enumerate(sys.argv[1].split(","))}
pairs = []
c, _ = control.accept()
f = c.makefile("rw")
for line in f:
    if line.split()[0] == "make":
        for p in pairs:
            p.client.close()
            p.server.close()
        pairs = [Pair(host, hosts[host], name) for host in hosts for name in SHAPES]
    else:
        for p in pairs:
            try:
                wrong = p.check()
            except OSError as e:
                wrong = repr(e)
            if wrong:
                f.write("%s: %s\n" % (p.name, wrong))
    f.write(".\n")
    f.flush()
END
on n1 ssi-run --detach --name pairs python3 /share/pairs 127.0.0.1,::1,$VIP
wait_get n3 "ports :7001" length 1
talk_to pairs 7001
all_whole()
{
	ask check >"$TMP/broken"
	[ ! -s "$TMP/broken" ] || fail "$1: $(cat "$TMP/broken")"
}

ask make
all_whole "without a migration"
ask make
on n1 netctl checkpoint pairs /share/kept --leave-running
all_whole "after a checkpoint with --leave-running"

step "migrations are aborted after the dump; each one adds a little data to buffers that were already full"
on n3 python3 -c 'import socket, time; s = socket.create_server(("", 7001)); time.sleep(1000)' &
has_port() { on n3 ss -Htln sport = :7001 | has 7001; }
wait_for "a program of the target's own has the port" 5 has_port
ask make
# A closed client answers with a reset after a minute, which emulated guests would reach.
until=$((SECONDS + 30))
for _ in 1 2 3 4 5; do
	[ $SECONDS -ge $until ] || assert_fails 1 on n1 netctl migrate pairs n3
done
on n3 pkill -KILL -f '[c]reate_server'
all_whole "after aborted migrations"

nodes=n2
! full || nodes='n2 n1 n2'
for node in $nodes; do
	step "migrate to $node"
	ask make
	on n1 netctl migrate pairs "$node"
	all_whole "after the migration to $node"
done
