# SPDX-License-Identifier: GPL-2.0
"""loopback_crowd.py app|peer: one side of 40 loopback connections, in both directions and over IPv4 and IPv6.

Each step starts when /share/crowd.STEP appears, and ends with the file /share/crowd.STEP.app or .peer.
"""

import os
import random
import socket
import sys
import threading
import time

ME = sys.argv[1]
OWN_PORT, OTHER_PORT = (6001, 6002) if ME == "app" else (6002, 6001)
INNER_PORT = 6003
ADDRESSES = ("127.0.0.1", "::1")
EACH = 10
QUEUED = 3000
TEXT = random.Random(0).randbytes(300000)
listeners, connections, inner = [], [], []


def listen():
    for address, family in zip(ADDRESSES, (socket.AF_INET, socket.AF_INET6)):
        listeners.append(socket.create_server((address, OWN_PORT), family=family))


def connect():
    connections.extend(socket.create_connection((address, OTHER_PORT)) for address in ADDRESSES * EACH)
    connections.extend(listener.accept()[0] for listener in listeners * EACH)
    if ME == "peer":
        send()
        return
    # CRIU must keep these: a connection of the application with itself, and one that waits for accept().
    server = socket.create_server((ADDRESSES[0], INNER_PORT))
    inner.extend(socket.create_connection(server.getsockname()) for _ in range(2))
    inner.extend([server.accept()[0], server, open(os.devnull)])


def send():
    for c in connections:
        c.sendall(TEXT[:QUEUED])


def send_rest(c):
    c.sendall(TEXT[QUEUED:])
    c.shutdown(socket.SHUT_WR)


def compare():
    for c in connections:
        threading.Thread(target=send_rest, args=(c,)).start()
    for c in connections:
        assert c.makefile("rb").read() == TEXT
    if inner:
        for client, accepted in ((inner[0], inner[2]), (inner[1], inner[3].accept()[0])):
            client.sendall(b"x")
            assert accepted.recv(1) == b"x"


for step in (listen, connect, send, compare) if ME == "app" else (listen, connect, compare):
    while not os.path.exists(f"/share/crowd.{step.__name__}"):
        time.sleep(0.01)
    step()
    open(f"/share/crowd.{step.__name__}.{ME}", "w").close()
