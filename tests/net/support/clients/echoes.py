# SPDX-License-Identifier: GPL-2.0
"""A server that echoes on every kind of stream at once, and its clients, which verify numbered lines.

echoes.py server        the application; it has five idle children
echoes.py local         starts the server, and uses its standard I/O, a UNIX socket, named pipes and localhost
echoes.py remote VIP    uses TCP and UDP

For each line of input, a client waits for the echo of all that it has sent, and prints "ok" or the first fault.
"""
import os
import select
import socket
import subprocess
import sys
import threading
import time

PORT, LOCAL_PORT = 7000, 7001
INTERVAL = int(os.environ.get("INTERVAL_MS", 20)) / 1000
SOCKET, REQUESTS, REPLIES = "/run/echo.sock", "/run/echo.in", "/run/echo.out"


def datagram_socket():
    s = socket.socket(type=socket.SOCK_DGRAM)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    return s


def server():
    for _ in range(5):
        if os.fork() == 0:
            time.sleep(1e6)
    udp = datagram_socket()
    udp.bind(("", PORT))
    listeners = [socket.create_server(("", PORT)), socket.create_server(("127.0.0.1", LOCAL_PORT)),
                 socket.create_server(SOCKET, family=socket.AF_UNIX)]
    os.write(1, b"ready\n")
    sinks = {0: 1, os.open(REQUESTS, os.O_RDONLY): os.open(REPLIES, os.O_WRONLY)}
    while True:
        for source in select.select([udp, *listeners, *sinks], [], [])[0]:
            if source is udp:
                udp.sendto(*udp.recvfrom(100))
            elif source in listeners:
                fd = source.accept()[0].detach()
                sinks[fd] = fd
            elif data := os.read(source, 4096):
                os.write(sinks[source], data)
            else:
                sys.exit(f"the input of fd {source} has ended")


class Stream:
    def __init__(self, name, send, lines):
        self.name, self.sent, self.echoed, self.fault = name, 0, 0, None
        for work, argument in (self.send, send), (self.receive, lines):
            threading.Thread(target=self.guard, args=(work, argument), daemon=True).start()

    def guard(self, work, argument):
        try:
            work(argument)
        except (OSError, ValueError) as e:
            self.fault = self.fault or e

    def send(self, send):
        while True:
            send(b"%d\n" % self.sent)
            self.sent += 1
            time.sleep(INTERVAL)

    def receive(self, lines):
        for line in lines:
            if int(line) != self.echoed:
                raise ValueError(f"line {int(line)} came instead of line {self.echoed}")
            self.echoed += 1
        raise ValueError("the stream has ended")

    def await_echo(self):
        wanted, deadline = self.sent + 1, time.monotonic() + 30
        while not self.fault and self.echoed < wanted and time.monotonic() < deadline:
            time.sleep(0.005)
        if self.fault or self.echoed < wanted:
            return f"{self.name}: {self.fault or f'line {self.echoed} is missing'}"


def connection(name, s):
    return Stream(name, s.sendall, s.makefile("rb"))


def datagrams_in_order(udp):
    """A migration may duplicate a datagram."""
    seen, due = set(), 0
    while True:
        seen.add(int(udp.recv(100)))
        while due in seen:
            yield due
            due += 1


def remote(vip):
    udp = datagram_socket()
    udp.connect((vip, PORT))
    return [connection("TCP", socket.create_connection((vip, PORT))), Stream("UDP", udp.send, datagrams_in_order(udp))]


def local():
    os.mkfifo(REQUESTS)
    os.mkfifo(REPLIES)
    app = subprocess.Popen(["ssi-run", "--name", "echo", "python3", __file__, "server"],
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    app.stdout.readline()
    unix = socket.socket(socket.AF_UNIX)
    unix.connect(SOCKET)
    return [Stream("standard I/O", app.stdin.write, app.stdout),
            Stream("pipes", open(REQUESTS, "wb", 0).write, open(REPLIES, "rb")),
            connection("UNIX socket", unix),
            connection("localhost", socket.create_connection(("127.0.0.1", LOCAL_PORT)))]


streams = {"server": server, "local": local, "remote": remote}[sys.argv[1]](*sys.argv[2:])
for _ in sys.stdin:
    print("; ".join(filter(None, map(Stream.await_echo, streams))) or "ok", flush=True)
os._exit(0)
