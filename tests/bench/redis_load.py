# SPDX-License-Identifier: GPL-2.0
"""redis_load.py HOST PORT fill|write MEGABYTES

`fill` stores values that do not compress, and `write` changes 2,000 random ones per second.
"""

import os
import random
import socket
import sys
import time

action, keys = sys.argv[3], int(sys.argv[4]) * 256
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
    due = time.monotonic() + 0.01
    send([(b"SETRANGE", b"%d" % random.randrange(keys), b"0", os.urandom(8)) for _ in range(20)])
    time.sleep(max(0, due - time.monotonic()))
