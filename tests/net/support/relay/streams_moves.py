# SPDX-License-Identifier: GPL-2.0
"""streams_moves.py SSI-STREAMS DIR SEED STEPS: migrate both ends of connections at random, and compare every byte.

Three ssi-streams processes run without a cluster, and this script plays the applications, their supervisors, CRIU and netd.
A migration takes milliseconds, so one run covers the orders of greetings that a cluster would show only rarely.
"""
import fcntl
import json
import os
import random
import socket
import sys
import time

from streams_nodes import GIVE, LEAVES, LIST, RUNS, STAYS, TAKE, UNDONE, WENT, Netd, Node

PROGRAM, DIR = sys.argv[1:3]
rng = random.Random(int(sys.argv[3]))
PATTERN = rng.randbytes(251 * 1024) * 3
PERIOD = len(PATTERN) // 3


class End:
    """One application's end of a connection. The nth byte or message of each direction is the same everywhere."""

    def __init__(self, kind, fd, reads, writes):
        self.kind, self.fd, self.reads, self.writes = kind, fd, reads, writes
        self.sent = self.got = 0
        self.peer = None
        os.set_blocking(fd, False)

    def message(self, n):
        return PATTERN[n:n + 1 + n * 7919 % 3000]

    def write(self, size):
        at = self.sent % PERIOD
        try:
            n = os.write(self.fd, self.message(at) if self.kind == "seqpacket" else PATTERN[at:at + size])
        except BlockingIOError:
            return
        self.sent += 1 if self.kind == "seqpacket" else n

    def read(self, size):
        at = self.got % PERIOD
        try:
            data = os.read(self.fd, 4000 if self.kind == "seqpacket" else size)
        except BlockingIOError:
            return
        assert data, f"{self.kind}: end of file after {self.got}"
        assert data == (self.message(at) if self.kind == "seqpacket" else PATTERN[at:at + len(data)]), f"{self.kind}: wrong data at {self.got}"
        self.got += 1 if self.kind == "seqpacket" else len(data)

    def catch_up(self):
        end = time.monotonic() + 60
        while self.got < self.peer.sent:
            assert time.monotonic() < end, f"{self.kind}: only {self.got} of {self.peer.sent} have arrived"
            had = self.got
            self.read(100000)
            time.sleep(0.001 if had == self.got else 0)


class App:
    def __init__(self, name, node):
        self.name, self.node, self.ends, self.migration = name.encode(), node, [], None
        netd.places[name] = node.name.decode()

    def ask(self, at, op, *args, **more):
        return at.ask(op, *args, app=self.name, **more)

    def migrate(self, to, is_undone):
        """Yield after each step, so that other migrations and traffic can come in between."""
        name, source = self.name.decode(), self.node
        netd.places[name] = None
        self.ask(source, LEAVES, node=to.name)
        states = [os.memfd_create("state") for _ in self.ends]
        for end, state in zip(self.ends, states):
            self.ask(source, TAKE, [end.fd, state], os.fstat(end.fd).st_ino & 0xffffffff)
        yield
        fresh = [self.restore(end, self.ask(to, GIVE, [state], 1)) for end, state in zip(self.ends, states)]
        yield
        for end, fd, state in zip(self.ends, fresh, states):
            os.close(state)
            os.close(fd if is_undone else end.fd)
            end.fd = end.fd if is_undone else fd
        self.ask(to, UNDONE if is_undone else RUNS)
        yield
        self.ask(source, STAYS if is_undone else WENT, node=to.name if rng.random() < 0.8 else b"")
        self.node = source if is_undone else to
        netd.places[name] = self.node.name.decode()

    @staticmethod
    def restore(end, given):
        if end.kind != "pipe":
            os.set_blocking(given, False)
            return given
        fd = os.open(f"/proc/self/fd/{given}", os.O_NONBLOCK | (os.O_RDONLY if end.reads else os.O_WRONLY))
        os.close(given)
        return fd

    def advance(self):
        if next(self.migration, self) is self:
            self.migration = None


def connect(a, b):
    a.node.enter()
    for kind in "stream", "seqpacket", "pipe":
        if kind == "pipe":
            fds = os.pipe()
        else:
            fds = [s.detach() for s in socket.socketpair(type=socket.SOCK_STREAM if kind == "stream" else socket.SOCK_SEQPACKET)]
        ends = End(kind, fds[0], True, kind != "pipe"), End(kind, fds[1], kind != "pipe", True)
        for app, end, peer in zip((a, b), ends, reversed(ends)):
            app.ends.append(end)
            end.peer = peer


def listed(node):
    with os.fdopen(os.memfd_create("list")) as f:
        node.ask(LIST, [f.fileno()])
        f.seek(0)
        return json.load(f)


def transfer(apps):
    for end in (end for app in apps if not app.migration for end in app.ends):
        for _ in range(rng.randrange(3) if end.writes else 0):
            end.write(rng.choice((1, 100, 5000, 100000)))
        for _ in range(rng.randrange(3) if end.reads else 0):
            end.read(rng.choice((1, 100, 5000, 100000)))


def elsewhere(app):
    return rng.choice([node for node in nodes if node is not app.node])


def one_at_a_time(a, b):
    """The ends are native whenever they are together, and the third node is never needed."""
    app = rng.choice((a, b))
    app.migration = app.migrate(elsewhere(app), rng.random() < 0.2)
    while app.migration:
        app.advance()
        transfer((a, b) if app.migration else ())
    for node in nodes:
        if a.node is b.node or node not in (a.node, b.node):
            assert not listed(node), f"{node.name} relays between {a.node.name} and {b.node.name}: {listed(node)}"
    if a.node is not b.node and rng.random() < 0.04:
        restart(next(node for node in nodes if node not in (a.node, b.node)))
    for end in a.ends:
        assert end.kind != "pipe" or fcntl.fcntl(end.fd, fcntl.F_GETPIPE_SZ) <= 1 << 17, "the pipe has grown"


def restart(node):
    node.process.kill()
    node.process.wait()
    nodes[nodes.index(node)] = Node(PROGRAM, node.name.decode(), DIR + "/netd")


def overlapping(apps):
    app = rng.choice(apps)
    app.migration = app.migration or app.migrate(elsewhere(app), rng.random() < 0.2)
    app.advance()


def run_all(apps):
    while moving := [app for app in apps if app.migration]:
        rng.choice(moving).advance()
        transfer(apps)


def at_once(a, b):
    """Ends that leave a node together do not need it afterwards."""
    if a.node is not b.node:
        b.migration = b.migrate(a.node, False)
        return run_all([b])
    source = a.node
    for app, to in zip((a, b), rng.sample([node for node in nodes if node is not source], 2)):
        app.migration = app.migrate(to, rng.random() < 0.2)
    run_all((a, b))
    assert source in (a.node, b.node) or not listed(source), f"{source.name} still relays {listed(source)}"


def unknown_peer(a, b):
    """The node that the first end has left restarts before that end has heard where the second one is."""
    a.migration = a.migrate(nodes[1], False)
    run_all([a])
    a.migration, b.migration = a.migrate(nodes[2], False), b.migrate(nodes[1], False)
    a.advance()
    run_all([b])
    restart(nodes[0])
    run_all([a])
    transfer((a, b))


def finish(apps):
    run_all(apps)
    for end in (end for app in apps for end in app.ends if end.reads):
        end.catch_up()
    total = sum(end.got for app in apps for end in app.ends)
    for app in apps:
        for end in app.ends:
            os.close(end.fd)
    end = time.monotonic() + 60
    while any(map(listed, nodes)):
        assert time.monotonic() < end, f"closed connections remain: {list(map(listed, nodes))}"
        time.sleep(0.02)
    return total


nodes = [Node(PROGRAM, name, DIR + "/netd") for name in ("n1", "n2", "n3")]
netd = Netd(DIR + "/netd", nodes)
STEPS = int(sys.argv[4])
for names, step, steps in (("ab", lambda apps: one_at_a_time(*apps), STEPS), ("cde", overlapping, STEPS),
                           ("fg", lambda apps: at_once(*apps), STEPS // 2), ("hi", lambda apps: unknown_peer(*apps), 1)):
    group = [App(name, nodes[0]) for name in names]
    for pair in zip(group, group[1:]):
        connect(*pair)
    for _ in range(steps):
        step(group)
        for _ in range(rng.randrange(3)):
            transfer(group)
            time.sleep(rng.choice((0, 0, 0.003)))
        if rng.random() < 0.1:
            rng.choice(nodes).cut_wire(random.Random(rng.random()))
    print("compared", finish(group), flush=True)
