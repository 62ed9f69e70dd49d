# SPDX-License-Identifier: GPL-2.0
"""tcp_many.py SSI-STREAMS DIR N: measure the cost of N localhost TCP connections whose servers have
migrated to another node.

The sockets are created with TCP_REPAIR, as in a restore: the client ends on one node and the server
ends on the other.
"""
import json
import os
import socket
import struct
import sys
import tempfile
import time

from streams_nodes import LIST, MEET, PART, RUNS, WENT, Node, Netd, round_trips

PROGRAM, DIR = sys.argv[1:3]
N = int(sys.argv[3])
OF_ONE = 4096  # connections per application and per holder process
TCP, REPAIR, QUEUE, SEQ, WINDOW = socket.IPPROTO_TCP, 19, 20, 21, 29
SERVER = ("127.0.0.1", 5432)


def client(i):
    return (f"127.1.{i // 25000}.1", 33000 + i % 25000)


def connected(own, other, sent, came):
    s = socket.socket()
    s.setsockopt(TCP, REPAIR, 1)
    for queue, seq in ((1, came), (2, sent)):
        s.setsockopt(TCP, QUEUE, queue)
        s.setsockopt(TCP, SEQ, seq)
    s.bind(own)
    s.connect(other)
    s.setsockopt(TCP, WINDOW, struct.pack("=5I", came, 65535, 65535, 65535, came))
    s.setsockopt(TCP, REPAIR, -1)
    return s


class Holder:
    """A child process that, on request, creates and holds one end of OF_ONE connections starting at
    `first`. It exits when this script does.
    """

    life = os.pipe()

    def __init__(self, node, first, end):
        self.line, its = socket.socketpair()
        if os.fork():
            its.close()
            return
        os.close(self.life[1])
        its.recv(1)
        node.enter()
        self.kept = [connected(*end(i)) for i in range(first, min(first + OF_ONE, N))]
        its.send(b"x")
        os.read(self.life[0], 1)
        os._exit(0)

    def make(self):
        self.line.send(b"x")
        self.line.recv(1)


def program_end(i):
    return client(i), SERVER, 1000, 2000


def server_end(i):
    return SERVER, client(i), 2000, 1000


def text(at):
    return "%s:%d" % at


def entries(node, op, app, entries):
    """Send the entries to ssi-streams and return its updated list."""
    with tempfile.TemporaryFile() as f:
        f.write(json.dumps(entries).encode())
        f.flush()
        node.ask(op, [f.fileno()], app=app)
        f.seek(0)
        return json.load(f)


def listed(node):
    with tempfile.TemporaryFile() as f:
        node.ask(LIST, [f.fileno()])
        f.seek(0)
        return len(json.load(f))


nodes = home, away = Node(PROGRAM, "n1", DIR + "/netd"), Node(PROGRAM, "n2", DIR + "/netd")
programs, servers = ([Holder(node, first, end) for first in range(0, N, OF_ONE)] for node, end in ((home, program_end), (away, server_end)))
Netd(DIR + "/netd", nodes)
before = home.memory() + away.memory()
# This process holds both ends of the last connection and uses it to measure round trips.
home.enter()
program = connected(*program_end(N))
for holder in programs:
    holder.make()

# As in a migration, the target knows the connections before the source probes them there.
spent = home.cpu(), away.cpu()
lists = {}
for first in range(0, N, OF_ONE):
    app = b"many-%d" % first
    last = min(first + OF_ONE, N)
    lists[app] = entries(home, PART, app, [{"own": text(SERVER), "other": text(client(i))} for i in range(first, last + (last == N))])
away.enter()
for app, their in lists.items():
    entries(away, MEET, app, their)
server = connected(*server_end(N))
for holder in servers:
    holder.make()
for app in lists:
    home.ask(WENT, node=b"n2", app=app)
    away.ask(RUNS, app=app)
print("leave_cpu_ms", int((home.cpu() - spent[0]) * 1000))
print("come_cpu_ms", int((away.cpu() - spent[1]) * 1000), flush=True)

round_trips(program, server)  # let the work left over from the migrations finish
idle = home.cpu() + away.cpu()
time.sleep(2)  # measure two idle seconds
print("idle_cpu_ms", int((home.cpu() + away.cpu() - idle) * 500))
print("round_trips", round_trips(program, server))
print("bytes_each", (home.memory() + away.memory() - before) // (2 * N))
spent, begin = home.cpu() + away.cpu(), time.monotonic()
print("listed", min(listed(home), listed(away)))
print("list_ms", int((time.monotonic() - begin) * 1000))
print("list_cpu_ms", int((home.cpu() + away.cpu() - spent) * 1000))
sys.stdout.flush()
for node in nodes:
    node.process.kill()
os._exit(0)
