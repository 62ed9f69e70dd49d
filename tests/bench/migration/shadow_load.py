# SPDX-License-Identifier: GPL-2.0
"""shadow_load.py rewrite MEGABYTES | outage HOST

`rewrite` overwrites its memory continuously, and prints the megabytes so far and the time ten times a second.
`outage` asks Redis for the number of its keys. It prints the Unix time in ms and that number for the first reply, and for
the first one after two seconds without any.
"""

import itertools
import mmap
import os
import socket
import sys
import time

MB = 1 << 20


def rewrite(size):
    memory, source, due = mmap.mmap(-1, size * MB, mmap.MAP_PRIVATE), memoryview(os.urandom(2 * MB)), 0
    for done in itertools.count():
        at, shift = done % size * MB, done * 64 % (MB - 64)
        memory[at : at + MB] = source[shift : shift + MB]
        if time.time() > due:
            print(done, time.time(), flush=True)
            due = time.time() + 0.1


def await_reply(host):
    while True:
        time.sleep(0.002)
        try:
            with socket.create_connection((host, 6379), 0.005) as server:
                server.settimeout(1)
                server.sendall(b"DBSIZE\r\n")
                reply = server.recv(256)
            if reply.startswith(b":"):
                return int(time.time() * 1000), int(reply[1:])
        except OSError:
            pass


def outage(host):
    last = reply = await_reply(host)
    print(*reply, flush=True)
    while reply[0] - last[0] < 2000:
        last, reply = reply, await_reply(host)
    print(*reply)


if sys.argv[1] == "rewrite":
    rewrite(int(sys.argv[2]))
else:
    outage(sys.argv[2])
