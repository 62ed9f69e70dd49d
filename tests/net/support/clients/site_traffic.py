# SPDX-License-Identifier: GPL-2.0
"""The server and the checking client of site.sh.

site_traffic.py serve PORT
site_traffic.py ask FILE RATE PORTS ADDRESS:PORT...

The client opens RATE connections a second, each for one request, from the source ports PORTS (FIRST-LAST, or `any`). It
also keeps one connection to each address that ends with `+`, and uses that connection ten times a second. It rewrites
FILE.state with "running|failed|done ANSWERS ...", and finishes when FILE.stop appears.

A request is a line "SIZE close|keep TAG PADDING", and the answer is SIZE bytes that repeat TAG. Some of each exceed the
path MTU. The side that closes first varies, so that both sides get sockets in TIME_WAIT.
"""
import asyncio
import collections
import errno
import itertools
import os
import random
import signal
import socket
import sys
import time

DEADLINE = 40


def answer_to(line):
    size, _, tag = line.split()[:3]
    return (tag * int(size))[: int(size)]


class Server(asyncio.Protocol):
    open = set()

    def connection_made(self, transport):
        self.transport, self.line = transport, b""
        self.open.add(self)

    def data_received(self, data):
        self.line += data
        if self.line.endswith(b"\n"):
            self.transport.write(answer_to(self.line))
            if self.line.split()[1] == b"close":
                self.transport.close()
            self.line = b""

    def connection_lost(self, _):
        self.open.discard(self)


async def serve(port):
    loop, stop = asyncio.get_running_loop(), asyncio.Event()
    loop.add_signal_handler(signal.SIGTERM, stop.set)
    listener = socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
    server = await loop.create_server(Server, sock=listener, backlog=1024)
    await stop.wait()
    server.close()
    while Server.open:
        await asyncio.sleep(0.01)


class Client:
    def __init__(self, path, ports):
        self.path, self.answers, self.slowest, self.slow, self.error = path, 0, 0.0, 0, None
        self.loop, self.pending = asyncio.get_running_loop(), set()
        first, _, last = ports.partition("-")
        self.ports = collections.deque(range(int(first), int(last) + 1)) if last else None

    async def exchange(self, s, closer):
        large = random.random() < 0.1
        line = b"%d %s %x %s\n" % (5000 if large else 50, closer, random.getrandbits(64), b"." * (3000 if large else 1))
        want, got = answer_to(line), b""
        await self.loop.sock_sendall(s, line)
        while (closer == b"close" or len(got) < len(want)) and (data := await self.loop.sock_recv(s, 65536)):
            got += data
        if got != want:
            raise OSError(f"got {len(got)} wrong bytes instead of {len(want)}")

    async def checked(self, s, to, step):
        began = time.monotonic()
        try:
            async with asyncio.timeout(DEADLINE):
                await step
        except OSError as e:
            state = s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0]
            self.error = self.error or (
                f"port {s.getsockname()[1]} to {to} at {time.strftime('%T')}, in TCP state {state}, "
                f"after {time.monotonic() - began:.3f} s: {e!r}")
            await asyncio.sleep(DEADLINE)
        took = time.monotonic() - began
        self.answers += not self.error
        self.slowest, self.slow = max(self.slowest, took), self.slow + (took > 0.9)

    @staticmethod
    def open(to):
        s = socket.socket(socket.AF_INET6 if ":" in to[0] else socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return s

    async def request(self, s, to):
        try:
            await self.loop.sock_connect(s, to)
        except OSError as e:
            # The previous connection from this port is still closing.
            if e.errno == errno.EADDRNOTAVAIL and self.ports is not None:
                self.answers -= 1
                return
            raise
        await self.exchange(s, b"close" if random.random() < 0.9 else b"keep")

    async def once(self, to):
        if self.ports is not None and not self.ports:
            return
        port = 0 if self.ports is None else self.ports.popleft()
        with self.open(to) as s:
            if port:
                s.bind(("", port))
            await self.checked(s, to, self.request(s, to))
        if port:
            self.ports.append(port)

    async def keep(self, to):
        with self.open(to) as s:
            await self.checked(s, to, self.loop.sock_connect(s, to))
            while self.is_running():
                await self.checked(s, to, self.exchange(s, b"keep"))
                await asyncio.sleep(0.1)

    def is_running(self):
        return not self.error and not os.path.exists(self.path + ".stop")

    def start(self, coroutine):
        task = self.loop.create_task(coroutine)
        self.pending.add(task)
        task.add_done_callback(self.finished)

    def finished(self, task):
        self.pending.discard(task)
        if not task.cancelled() and task.exception():
            self.error = self.error or repr(task.exception())

    def report(self, state, seconds):
        details = f"in {seconds:.0f} s; {self.slow} took a second or more, and the slowest {self.slowest:.1f} s"
        with open(self.path + ".new", "w") as f:
            print("failed" if self.error else state, self.answers, self.error or details, file=f)
        os.rename(self.path + ".new", self.path + ".state")


async def ask(path, rate, ports, targets):
    client, began, due = Client(path, ports), time.monotonic(), 0.0
    addresses = [(host, int(port.rstrip("+"))) for host, _, port in (t.rpartition(":") for t in targets)]
    for target, to in zip(targets, addresses):
        if target.endswith("+"):
            client.start(client.keep(to))
    turns, last = itertools.cycle(addresses), began
    for tick in itertools.count():
        if tick % 10 == 0:
            client.report("running", time.monotonic() - began)
            if not client.is_running():
                break
        # A client that was frozen or starved does not make up for more than a tenth of a second.
        now = time.monotonic()
        due, last = due + rate * min(now - last, 0.1), now
        while due >= 1:
            client.start(client.once(next(turns)))
            due -= 1
        await asyncio.sleep(0.02)
    while client.pending and not client.error:
        await asyncio.sleep(0.02)
    client.report("done", time.monotonic() - began)
    # The test examines the socket of a failed request.
    if client.error:
        await asyncio.sleep(DEADLINE)


if sys.argv[1] == "serve":
    asyncio.run(serve(int(sys.argv[2])))
else:
    asyncio.run(ask(sys.argv[2], float(sys.argv[3]), sys.argv[4], sys.argv[5:]))
