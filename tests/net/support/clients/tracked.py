# SPDX-License-Identifier: GPL-2.0
"""An application with connections in many states, and its peer.

tracked.py app PEER...  serves, and opens TCP connections and UDP flows to each PEER address
tracked.py peer VIP...  runs the commands from stdin, which are the methods of Peer
tracked.py half-closed PORT  keeps half-closed connections to itself and to a server on localhost
tracked.py stale SRC SPORT DST DPORT  creates a connection tracking entry
tracked.py recurring SRC SPORT DST DPORT  creates that entry again after each deletion
"""

import os
import socket
import struct
import subprocess
import sys
import threading

ECHO, WAITING, HALF_CLOSED, HANDSHAKE, SPARE, OUTGOING = 7000, 7001, 7002, 7003, 7004, 7010
NETLINK_NETFILTER, CT_NEW, REQUEST_CREATE, NESTED = 12, 0x100, 0x401, 0x8000
GROUP_DESTROY = 4
BULK = 8 << 20
socket.setdefaulttimeout(10)


def listen(port):
    s = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    s.settimeout(None)
    return s


def serve(listener, handle):
    def talk(s):
        s.settimeout(None)
        with s:
            for line in s.makefile("rb"):
                s.sendall(handle(line.strip()) + b"\n")

    while True:
        threading.Thread(target=talk, args=(listener.accept()[0],), daemon=True).start()


def in_background(*args):
    threading.Thread(target=serve, args=args, daemon=True).start()


def echo_datagrams(s):
    while True:
        s.sendto(*s.recvfrom(10))


def say(s, word):
    s.sendall(word + b"\n")
    return s.makefile("rb").readline().strip()


def family(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def app(peers):
    listeners = {port: listen(port) for port in (WAITING, HALF_CLOSED, HANDSHAKE)}
    inner = socket.create_server(("127.0.0.1", 0))
    own = socket.create_connection(inner.getsockname())
    in_background(inner, lambda word: word)
    outgoing = [own] + [socket.create_connection((p, OUTGOING)) for p in peers]
    udp = {p: socket.socket(family(p), socket.SOCK_DGRAM) for p in peers}
    taken, flows = [], []

    def handle(word):
        if word == b"outgoing":
            return b" ".join({say(s, word) for s in outgoing})
        if word == b"bulk":
            return b"x" * BULK
        if word == b"ask":
            for address, s in udp.items():
                s.sendto(b"?", (address, OUTGOING))
        elif word == b"hear":
            for s in udp.values():
                s.recv(10)
        elif word.startswith(b"flows "):
            hosts = word.decode().split()[1:]
            flows[:] = [(socket.socket(family(h), socket.SOCK_DGRAM), (h, OUTGOING)) for h in hosts * 2]
            for s, address in flows[: len(hosts)]:
                s.connect(address)
        elif word == b"send":
            for s, address in flows:
                s.sendto(b"?", address)
        elif word == b"receive":
            for s, _ in flows:
                s.recv(10)
        elif word == b"datagrams":
            for port in (ECHO, SPARE):
                s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
                s.bind(("", port))
                s.settimeout(None)
                threading.Thread(target=echo_datagrams, args=(s,), daemon=True).start()
        elif word.startswith(b"accept "):
            taken.append(listeners[int(word.split()[1])].accept()[0])
        elif word == b"answer":
            while taken:
                with taken.pop() as s:
                    s.sendall(s.makefile("rb").read())
        return word

    serve(listen(ECHO), handle)


class Peer:
    def __init__(self, vips):
        self.vips, self.udp = vips, None

    def connect(self, port=ECHO, count=1):
        self.echo = [socket.create_connection((vip, int(port))) for vip in self.vips * int(count)]

    def serve(self):
        in_background(listen(OUTGOING), lambda word: word)
        self.udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
        self.udp.bind(("::", OUTGOING))

    def order(self, word):
        assert say(self.echo[0], word.encode()) == word.encode(), word

    def ping(self):
        for s in self.echo:
            assert say(s, b"ping") == b"ping"

    def passive(self):
        """The echo is an FTP server's announcement of a data port."""
        for line in "220 ready", "229 passive (|||7005|)":
            self.order(line)

    def prepare(self):
        """Leaves a half-closed connection, an unaccepted one, a handshake and a UDP request for each VIP."""
        rule = f"tcp dport {HANDSHAKE} tcp flags & syn == 0 drop"
        table = f"table inet late {{ chain out {{ type filter hook output priority 0; {rule}; }}; }}"
        subprocess.run(["nft", table], check=True)
        self.open = []
        for vip in self.vips:
            for port in (HALF_CLOSED, WAITING, HANDSHAKE):
                s = socket.create_connection((vip, port))
                self.open.append((port, s))
                if port != HANDSHAKE:
                    self.finish(s)
            self.order("accept %d" % HALF_CLOSED)
        self.ask()

    def ask(self):
        self.order("ask")
        self.askers = [self.udp.recvfrom(10)[1] for _ in self.vips]

    def open_flows(self, *hosts):
        """The application opens a connected and an unconnected UDP socket for each host."""
        self.order(" ".join(("flows", *hosts)))

    def exchange(self):
        self.order("send")
        for _ in self.vips * 2:
            self.udp.sendto(*self.udp.recvfrom(10))
        self.order("receive")

    def query(self, port):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.connect((self.vips[0], int(port)))
            s.send(b"?")
            s.recv(10)

    def finish(self, s):
        s.sendall(b"request")
        s.shutdown(socket.SHUT_WR)

    def verify(self):
        subprocess.run(["nft", "delete table inet late"], check=True)
        self.ping()
        self.order("outgoing")
        for asker in self.askers:
            self.udp.sendto(b"!", asker)
        self.order("hear")
        for port, s in self.open:
            if port == HANDSHAKE:
                self.finish(s)
            if port != HALF_CLOSED:
                self.order("accept %d" % port)
        self.order("answer")
        for port, s in self.open:
            with s:
                assert s.makefile("rb").read() == b"request", port
        for s in self.echo:
            assert len(say(s, b"bulk")) == BULK


def peer(vips):
    p = Peer(vips)
    for line in sys.stdin:
        getattr(p, line.split()[0])(*line.split()[1:])
        print("done", flush=True)


def half_closed(args):
    ending, ended = [], []
    for host in "127.0.0.1", "::1":
        with socket.create_server((host, 0), family=family(host)) as inner:
            ended += [socket.create_connection(to) for to in (inner.getsockname()[:2], (host, int(args[0])))]
            ending.append(inner.accept()[0])
        ending[-1].shutdown(socket.SHUT_WR)

    def check(word):
        assert all(s.send(word) and not s.recv(1) for s in ended) and all(s.recv(99) == word for s in ending)
        return word

    check(b"first")
    serve(listen(ECHO), check)


def stale(args, deletions=()):
    def attribute(kind, value):
        return struct.pack("HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)

    def ends(kind, src, sport, dst, dport):
        addresses = attribute(1, socket.inet_aton(src)) + attribute(2, socket.inet_aton(dst))
        ports = attribute(2, int(sport).to_bytes(2)) + attribute(3, int(dport).to_bytes(2))
        protocol = attribute(1, bytes([socket.IPPROTO_TCP])) + ports
        return attribute(NESTED | kind, attribute(NESTED | 1, addresses) + attribute(NESTED | 2, protocol))

    body = bytes([socket.AF_INET, 0, 0, 0]) + ends(1, *args) + ends(2, *args[2:], *args[:2]) + attribute(7, (600).to_bytes(4))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as s:
        request = struct.pack("IHHII", 16 + len(body), CT_NEW, REQUEST_CREATE, 0, 0) + body
        s.send(request)
        for _ in deletions:
            s.send(request)


def recurring(args):
    # On the same CPU and with a higher priority, this process runs before netd's next request.
    for pid in [0, *subprocess.check_output(["pgrep", "-x", "netd"]).split()]:
        os.sched_setaffinity(int(pid), {min(os.sched_getaffinity(0))})
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(99))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as events:
        events.settimeout(None)
        events.bind((0, GROUP_DESTROY))
        stale(args, iter(lambda: events.recv(1), b""))


{"app": app, "peer": peer, "half-closed": half_closed, "stale": stale, "recurring": recurring}[sys.argv[1]](sys.argv[2:])
