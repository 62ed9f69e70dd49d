# SPDX-License-Identifier: GPL-2.0
"""The checking clients, which run in one process on the client machine: clients.py VIP PATIENCE GROUPS

GROUPS is a JSON list of workloads.Clients. The process prints one JSON object per event:

    error    A request failed, or had no reply for PATIENCE seconds.
    wrong    A reply is incorrect, whatever faults have occurred.
    slow     A request is still waiting, and the driver should record the cluster's state.
    pending  The groups that have not completed a request on each connection since the last mark.

Each line of standard input is a mark.
"""
import asyncio
import json
import os
import random
import socket
import sys
import time

SLOW_SECONDS = 5
LATE_DATAGRAM_SECONDS = 3
BURST = 4  # datagrams


class Wrong(Exception):
    """The arguments are the kind of the incorrect reply and the details."""


class Failed(Exception):
    """The server or a proxy has reported an error. The arguments are its kind and the details."""


def report(event, **fields):
    print(json.dumps({"event": event, **fields}), flush=True)


class Client:
    """One connection, or one series of connections."""

    def __init__(self, vip, patience, group, number):
        self.vip, self.patience, self.group, self.name = vip, patience, group, f"{group['name']}.{number}"
        self.served = 0  # the start of the last successful request
        self.replies, self.longest = 0, 0
        self.numbers = {}  # the last reply number of each server instance
        self.wake = asyncio.Event()

    def report(self, event, began, kind, detail=""):
        report(event, group=self.group["name"], waited=time.monotonic() - began, kind=kind, detail=detail)

    def succeeded(self, began):
        self.served = max(self.served, began)
        self.replies += 1
        self.longest = max(self.longest, time.monotonic() - began)

    def check_stamp(self, word, reply):
        fields = reply.split()
        if len(fields) != 3 or fields[0] != word:
            raise Wrong("garbled", f"{reply!r} for {word}")
        instance, number = fields[1], int(fields[2])
        last, self.numbers[instance] = self.numbers.get(instance, 0), number
        if number <= last:
            raise Wrong("rolled back", f"instance {instance} sent {number} after {last}")


class StreamClient(Client):
    reader = writer = None

    async def run(self):
        while True:
            await self.pause(random.uniform(0.5, 1.5) * self.group["period"])
            succeeded = await self.attempt()
            if self.writer and not (succeeded and self.group["kept"]):
                self.writer.close()
                self.writer = None
            if not succeeded:
                await asyncio.sleep(0.2)
                self.wake.set()

    async def pause(self, seconds):
        timer = asyncio.get_running_loop().call_later(seconds, self.wake.set)
        await self.wake.wait()
        self.wake.clear()
        timer.cancel()

    async def attempt(self):
        began, self.step = time.monotonic(), "connect"
        alarm = asyncio.get_running_loop().call_later(
            SLOW_SECONDS, lambda: self.report("slow", began, self.step, self.local_port()))
        try:
            async with asyncio.timeout(self.patience):
                if not self.writer:
                    self.reader, self.writer = await asyncio.open_connection(self.vip, self.group["port"])
                self.step = "request"
                await self.request()
            self.succeeded(began)
            return True
        except Wrong as wrong:
            self.report("wrong", began, *wrong.args)
        except Failed as failed:
            self.report("error", began, *failed.args)
        except (OSError, EOFError) as error:
            self.report("error", began, f"{type(error).__name__} in {self.step}", self.local_port())
        finally:
            alarm.cancel()
        return False

    def local_port(self):
        return f"client port {self.writer.get_extra_info('sockname')[1]}" if self.writer else ""

    async def line(self):
        return (await self.reader.readuntil(b"\n")).decode(errors="replace").strip()


class Echo(StreamClient):
    async def request(self):
        word = os.urandom(4).hex()
        self.writer.write(word.encode() + b"\n")
        self.check_stamp(word, await self.line())


class Ping(StreamClient):
    async def request(self) -> None:
        self.writer.write(b"PING\r\n")
        if (reply := await self.line()) != "+PONG":
            raise Failed(reply.split()[0], reply)


class Http(StreamClient):
    async def request(self):
        word = os.urandom(4).hex()
        self.writer.write(f"GET {self.group['path']}/{word} HTTP/1.1\r\nHost: chaos\r\n\r\n".encode())
        head = (await self.reader.readuntil(b"\r\n\r\n")).decode().split()
        body = (await self.reader.readexactly(int(head[head.index("Content-Length:") + 1]))).decode()
        if head[1] == "500":
            raise Failed(*body.split(" on "))
        if head[1] != "200":
            raise Failed(f"status {head[1]}", "")
        self.check_stamp(word, body)


class Counter(StreamClient):
    """Increments its own Redis key. A request without a reply may take effect at any later time, or never."""
    value = unanswered = 0

    async def request(self):
        self.unanswered += 1
        self.writer.write(f"INCR {self.name}\r\n".encode())
        reply = await self.line()
        if not reply.startswith(":"):
            raise Failed(reply.split()[0], reply)
        last, self.value = self.value, int(reply[1:])
        if self.value <= last:
            raise Wrong("write lost", f"{self.name} is {self.value} after {last}")
        self.unanswered -= self.value - last
        if self.unanswered < 0:
            self.unanswered = 0
            raise Wrong("write repeated", f"{self.name} is {self.value} after {last}")


class Datagrams(Client):
    """Sends bursts of numbered datagrams without waiting for replies, and never repeats one."""

    async def run(self):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.socket.connect((self.vip, self.group["port"]))
        asyncio.get_running_loop().add_reader(self.socket, self.receive)
        self.waiting, self.stalled, number = {}, False, 0  # waiting maps a number to its time of sending
        while True:
            number += 1
            try:
                self.socket.send(b"%d" % number)
                self.waiting[number] = time.monotonic()
            except OSError as error:
                self.report("error", time.monotonic(), type(error).__name__)
            self.check_waiting()
            if number % BURST == 0:
                await asyncio.sleep(BURST * self.group["period"])

    def receive(self):
        try:
            began = self.waiting.pop(int(self.socket.recv(1024).split()[0]), None)
        except BlockingIOError:
            return
        except OSError as error:
            self.report("error", time.monotonic(), type(error).__name__)
            return
        if began:  # a migration may duplicate a datagram
            self.succeeded(began)
            self.stalled = False

    def check_waiting(self):
        now = time.monotonic()
        oldest = next(iter(self.waiting.values()), now)
        if self.served - oldest > LATE_DATAGRAM_SECONDS:
            self.give_up("datagrams lost", self.served - LATE_DATAGRAM_SECONDS / 2)
        elif now - oldest > self.patience:
            self.give_up("no reply", now)
        elif now - max(oldest, self.served) > SLOW_SECONDS and not self.stalled:
            self.stalled = True
            self.report("slow", oldest, "request")

    def give_up(self, kind, sent_before):
        lost = [number for number, sent in self.waiting.items() if sent <= sent_before]
        times = [self.waiting.pop(number) for number in lost]
        self.report("error", times[0], kind, f"{len(lost)} datagrams, sent within {times[-1] - times[0]:.2f} s")


PROTOCOLS = {"echo": Echo, "ping": Ping, "http": Http, "counter": Counter, "datagrams": Datagrams}


async def report_pending(clients, mark):
    since, reported = time.monotonic(), None
    for client in clients:
        client.wake.set()
    while reported != []:
        pending = sorted({client.group["name"] for client in clients if client.served < since})
        if pending != reported:
            report("pending", mark=mark, groups=pending, replies=sum(client.replies for client in clients),
                   longest=max(client.longest for client in clients))
        reported = pending
        await asyncio.sleep(0.05)


async def main(vip, patience, groups):
    clients = [PROTOCOLS[group["protocol"]](vip, float(patience), group, number)
               for group in json.loads(groups) for number in range(group["count"])]
    marks = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(marks), sys.stdin)
    async with asyncio.TaskGroup() as tasks:
        for client in clients:
            tasks.create_task(client.run())
        reporter = None
        async for mark in marks:
            if reporter:
                reporter.cancel()
            reporter = tasks.create_task(report_pending(clients, int(mark)))
        os._exit(0)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
