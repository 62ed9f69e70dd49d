# SPDX-License-Identifier: GPL-2.0
"""crowd_client.py VIP VIP6 N: hold N connections to crowd_server.py.

It reads commands from stdin and prints "ok" after each. It exits with a message if a connection breaks or
returns wrong data.
"""
import os
import resource
import socket
import sys
import threading

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
ADDRESSES = [(sys.argv[1], 7002), (sys.argv[2], 7003), (sys.argv[1], 7003)]
SIZES = [1, 100, 1400, 3000, 9000]
threading.excepthook = lambda failure: (print(repr(failure.exc_value), flush=True), os._exit(1))


def expect(s, data):
    got = b""
    while len(got) < len(data) and (more := s.recv(len(data) - len(got))):
        got += more
    if got != data:
        raise ValueError(f"{s}: {len(got)} bytes differ from the {len(data)} expected ones")


def connect(i, kind):
    s = socket.create_connection(ADDRESSES[i % len(ADDRESSES)], 90)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.sendall(kind)
    expect(s, b"+")
    return s


def churn():
    """Open and close connections, of which ten exist at any time."""
    brief, i = [], 0
    while not stop.wait(0.002):
        i += 1
        brief.append(connect(i, b"p"))
        if len(brief) > 10:
            with brief.pop(0) as s:
                s.sendall(b"last")
                expect(s, b"last")
    for s in brief:
        s.close()


# Five connections of each kind that the fast path leaves to CRIU.
kinds = [b"u", b"m"] * 5 + [b"k", b"o", b"d", b"e", b"i"] * int(sys.argv[3])
conns = [connect(i, kinds[i]) for i in range(int(sys.argv[3]))]
sent = []
print("ok", flush=True)
for word in map(str.strip, sys.stdin):
    if word == "send":
        sent = [os.urandom(SIZES[i // 5 % len(SIZES)]) for i in range(len(conns))]
        for s, data in zip(conns, sent):
            s.sendall(data)
    elif word == "pushed":
        for s in conns:
            expect(s, b"pushed" * 100)
    elif word == "receive":
        for s, data in zip(conns, sent):
            expect(s, data)
    elif word == "mail":
        mailed = connect(0, b"f")
    elif word == "fetched":
        with mailed:
            expect(mailed, b"fetched")
    elif word == "churn":
        stop, thread = threading.Event(), threading.Thread(target=churn)
        thread.start()
    elif word == "calm":
        stop.set()
        thread.join()
    print("ok", flush=True)
