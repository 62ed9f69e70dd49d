# SPDX-License-Identifier: GPL-2.0
"""client.py PROTOCOL ADDRESS PORT: verifies every reply on three connections, and prints a line for each round.

It never reconnects. It exits with 0 on SIGTERM, and with an exception if a connection breaks.
"""
import itertools
import signal
import socket
import struct
import sys
import time


def send(stream, data):
    stream.write(data)
    stream.flush()


def echo(stream, _, n):
    send(stream, b"%d\n" % n)
    assert stream.readline() == b"%d\n" % n


def redis(stream, key, n):
    send(stream, b"INCR %d\r\n" % key)
    assert stream.readline() == b":%d\r\n" % n


def http(stream, *_):
    send(stream, b"GET / HTTP/1.1\r\nHost: test\r\n\r\n")
    assert b" 200 " in stream.readline()
    while stream.readline().strip():
        pass
    assert stream.read(6) == b"hello\n"


def postgres_rows(stream):
    """Returns the data rows up to the next ReadyForQuery message."""
    rows = []
    while True:
        kind, size = struct.unpack("!cI", stream.read(5))
        body = stream.read(size - 4)
        assert kind != b"E", body
        if kind == b"Z":
            return rows
        if kind == b"D":
            rows.append(body[6:])


def postgres(stream, key, n):
    query = b"INSERT INTO t%d VALUES (%d); SELECT count(*) FROM t%d\0" % (key, n, key)
    if n == 1:
        startup = struct.pack("!I", 3 << 16) + b"user\0postgres\0\0"
        send(stream, struct.pack("!I", len(startup) + 4) + startup)
        postgres_rows(stream)
        query = b"CREATE TABLE t%d (n int); " % key + query
    send(stream, b"Q" + struct.pack("!I", len(query) + 4) + query)
    assert postgres_rows(stream) == [b"%d" % n]


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    exchange = {f.__name__: f for f in (echo, redis, http, postgres)}[sys.argv[1]]
    streams = [socket.create_connection((sys.argv[2], int(sys.argv[3]))).makefile("rwb") for _ in range(3)]
    for n in itertools.count(1):
        for key, stream in enumerate(streams):
            exchange(stream, key, n)
        print(n)
        time.sleep(0.03)


main()
