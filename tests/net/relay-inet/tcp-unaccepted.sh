#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that localhost TCP connections survive while they wait for accept() or their handshake is
# unfinished. The clients are a host program on the home node, an application on another node and the server
# itself. The server accepts only after a rollback and after migrations to a third node, to a client's node and
# back home. No byte may be lost, and the connections must be accepted in their original order.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

# `ends server`, `ends NAME`: each step starts when a file of its name appears in /share.
cat >"$NETDIR/share/ends" <<'END'
import hashlib, os, socket, sys, threading, time
from socket import AF_INET, AF_INET6, IPPROTO_TCP, SOL_SOCKET
me = sys.argv[1]
SHAPES = "idle", "data", "full", "half-closed", "closed"
# name: (listening address, port, address for clients, the connections of each client)
LISTENERS = {
    "ipv4": ("127.0.0.1", 7001, "127.0.0.1", SHAPES),
    "ipv6": ("::1", 7002, "::1", SHAPES),
    "wildcard": ("::", 7003, "127.0.0.1", SHAPES),
    "bound-to-lo": ("127.0.0.1", 7004, "127.0.0.1", ("data",)),
    "defers": ("127.0.0.1", 7005, "127.0.0.1", ("idle",)),  # the handshake is unfinished until data arrives
}
TEXT = os.urandom(1 << 16)

def wait(step):
    while not os.path.exists("/share/" + step): time.sleep(0.02)

def report(step, lines=()):
    with open(f"/share/{me}.new", "w") as f: f.writelines(line + "\n" for line in lines)
    os.rename(f"/share/{me}.new", f"/share/{me}-{step}")

def read_all(s):
    return b"".join(iter(lambda: s.recv(1 << 16), b""))

class Client:
    def __init__(self, listener, shape):
        _, port, address, _ = LISTENERS[listener]
        self.listener, self.shape, self.sent = listener, shape, hashlib.md5()
        self.socket = socket.create_connection((address, port))
        self.port = self.socket.getsockname()[1]
        self.socket.setsockopt(SOL_SOCKET, socket.SO_SNDBUF, 100000)
        self.socket.setblocking(False)
        try:
            for _ in range({"idle": 0, "full": 100}.get(shape, 1)): self.send(TEXT if shape == "full" else shape.encode())
        except BlockingIOError: pass
        self.socket.setblocking(True)
        if shape == "half-closed": self.socket.shutdown(socket.SHUT_WR)
        if shape == "closed": self.socket.close()
    def send(self, data):
        self.sent.update(data[:self.socket.send(data)])
    def finish(self):
        if self.shape not in ("half-closed", "closed"):
            self.send(b"more")
            self.socket.shutdown(socket.SHUT_WR)
        if self.shape != "closed": assert read_all(self.socket) == self.sent.digest(), vars(self)
        return f"{self.listener} {self.port} {self.sent.hexdigest()}"

def listen(name):
    address, port, _, _ = LISTENERS[name]
    s = socket.socket(AF_INET6 if ":" in address else AF_INET)
    s.setsockopt(SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if name == "bound-to-lo": s.setsockopt(SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
    if name == "defers": s.setsockopt(IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 60)
    s.bind((address, port)); s.listen(len(SHAPES) * 2 - 1)  # the two clients fill the queue
    return s

def serve(name, listener):
    while True:
        s, address = listener.accept()
        with s:
            came = hashlib.md5(read_all(s))
            os.write(1, f"{name} {address[1]} {came.hexdigest()}\n".encode())
            s.send(came.digest())

if me == "server":
    listeners = {name: listen(name) for name in LISTENERS}
    clients = [Client("defers", "idle")]
else:
    wait(me + "-connects")
    clients = [Client(name, shape) for name in LISTENERS for shape in LISTENERS[name][3]]
if me == "away":  # leave no room in the queue for the unfinished handshakes
    clients += [Client("defers", "half-closed") for _ in range(len(SHAPES) * 2)]
report("ready")
wait("accept")
if me == "server":
    for item in listeners.items(): threading.Thread(target=serve, args=item).start()
report("done", [c.finish() for c in clients])
time.sleep(10000)
END
at_exit "rm -f '$NETDIR/share/'{ends,accept,{server,host,away}-{connects,ready,done}}"
reached() { wait_for "$1: $2" 30 test -e "$NETDIR/share/$1-$2"; }

on n1 ssi-run --detach --name away python3 -S /share/ends away
on n1 python3 -S /share/ends host &
on n1 netctl migrate away n2
on n1 ssi-run --detach --name server python3 -S /share/ends server
reached server ready
for client in host away; do
	touch "$NETDIR/share/$client-connects"
	reached $client ready
done
on n1 netctl migrate server n3 --dry-run

step "a migration is rolled back after the dump"
# The check does not see a socket that is only bound.
on n3 python3 -Sc 'import socket, time; s = socket.socket(); s.bind(("", 7003)); open("/run/bound", "w"); time.sleep(1000) # rival' &
has_port() { on n3 test -e /run/bound; }
wait_for "a program on the target has one of the ports" 5 has_port
assert_fails 1 on n1 netctl migrate server n3 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'Address already in use'
on n3 pkill -KILL -f '[#] rival'

for node in n3 n2 n1; do
	step "the server migrates to $node"
	on n1 netctl migrate server $node
done

step "the server accepts every connection, in order and with all its data"
touch "$NETDIR/share/accept"
for who in server host away; do
	reached $who "done"
done
served() { on n1 netctl logs server | grep -v ^ssi-run: | sort -s -k 1,1; }
expected() { sort -s -k 1,1 "$NETDIR/share/"{server,host,away}-done; }
all_served() { diff <(served | sort) <(expected | sort); }
wait_for "the server has read everything" 10 all_served
# Unfinished handshakes have no place in the queue, and a substitute replaces a closed local client.
ordered() { grep -v -e ^defers -e "$(printf closed | md5sum | cut -c 1-32)"; }
assert_eq "$(served | ordered)" "$(expected | ordered)" "the order of the connections"
on n1 netctl signal server KILL
on n1 netctl signal away KILL
on n1 pkill -KILL -f '[/]share/ends host'
