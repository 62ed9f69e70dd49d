# SPDX-License-Identifier: GPL-2.0
"""own_connections.py [CHILDREN]: exchanges messages with itself over IPv4 and IPv6 loopback, and exits if one is lost.

The children only sleep. Each round prints its number.
"""
import itertools
import os
import socket
import sys
import time


def connect(family: int, address: str) -> tuple[socket.socket, socket.socket]:
    with socket.create_server((address, 0), family=family) as server:
        client = socket.socket(family)
        client.connect(server.getsockname())
        return client, server.accept()[0]


for _ in range(int(sys.argv[1]) if sys.argv[1:] else 0):
    if not os.fork():
        time.sleep(1e6)
pairs = [connect(socket.AF_INET, "127.0.0.1"), connect(socket.AF_INET6, "::1")]
for number in itertools.count():
    message = b"%08d" % number
    for one, other in pairs + [pair[::-1] for pair in pairs]:
        one.sendall(message)
        assert other.recv(len(message), socket.MSG_WAITALL) == message
    print(number, flush=True)
    time.sleep(0.1)
