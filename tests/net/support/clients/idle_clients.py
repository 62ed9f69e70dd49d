# SPDX-License-Identifier: GPL-2.0
"""idle_clients.py N ADDRESS...: hold N idle connections to Redis, and print "ok" after each command on stdin."""
import os
import socket
import sys


def connect(n):
    return [socket.create_connection((sys.argv[2 + i % len(sys.argv[2:])], 6379), 30) for i in range(n)]


def check(some):
    word = os.urandom(4).hex().encode()
    for s in some:
        s.sendall(b"ECHO %s\r\n" % word)
    for s in some:
        assert word in s.recv(100), s
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)  # a delayed ACK would be a later change


conns = connect(int(sys.argv[1]))
for command in map(str.strip, sys.stdin):
    if command == "check":
        check(conns)
    elif command == "change":  # 20 connections close, 20 open, and 20 others are used
        conns = conns[20:] + connect(20)
        check(conns[-40:])
    print("ok", flush=True)
