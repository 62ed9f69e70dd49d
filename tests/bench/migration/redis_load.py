# SPDX-License-Identifier: GPL-2.0
"""redis_load.py HOST PORT fill|write MEGABYTES [RATE]

`fill` stores values that do not compress, and `write` changes RATE random ones per second (default 2,000).
"""

import os
import random
import socket
import sys
import time

action, keys = sys.argv[3], int(sys.argv[4]) * 256
rate = int(sys.argv[5]) if len(sys.argv) > 5 else 2000
server = socket.create_connection((sys.argv[1], int(sys.argv[2])))
replies = server.makefile("rb")


def encode(command):
    return b"*%d\r\n" % len(command) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in command)


def send(commands):
    server.sendall(b"".join(map(encode, commands)))
    for _ in commands:
        replies.readline()


for first in range(0, keys if action == "fill" else 0, 256):
    send([(b"SET", b"%d" % key, os.urandom(4000)) for key in range(first, first + 256)])
while action == "write":
    due = time.monotonic() + 20 / rate
    send([(b"SETRANGE", b"%d" % random.randrange(keys), b"0", os.urandom(8)) for _ in range(20)])
    time.sleep(max(0, due - time.monotonic()))
