#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""web_clients.py KIND ADDRESS PORT: eight clients that check every reply, until the file /run/over exists.

The file /run/replies has the number of replies so far. A complaint ends the program.
"""
import hashlib, http.client, os, socket, struct, sys, threading, time, traceback

kind, address = sys.argv[1], (sys.argv[2], int(sys.argv[3]))
replies = [0]
seen = set()


def static(index):
    """Half of the clients keep their connections. The page has 1,000 lines with their numbers."""
    connection = http.client.HTTPConnection(*address, timeout=120)
    connection.connect()
    connection.auto_open = False
    while True:
        connection.request("GET", "/page")
        assert connection.getresponse().read().split() == [b"%d" % i for i in range(1, 1001)]
        yield
        if index % 2:
            connection.close()
            connection.connect()


def counting(index):
    """Each process counts its requests, so no reply may occur twice."""
    while True:
        connection = http.client.HTTPConnection(*address, timeout=120)
        connection.request("GET", "/")
        pid, count = map(int, connection.getresponse().read().split())
        assert (pid, count) not in seen, "a process has counted backwards"
        seen.add((pid, count))
        connection.close()
        yield


def record(type_, content=b""):
    return struct.pack(">BBHHH", 1, type_, 1, len(content), 0) + content


def fastcgi(index):
    """The script returns its PID and the hash of the query. A connection stays with one process."""
    stream, pids = socket.create_connection(address, 120).makefile("rwb"), set()
    while True:
        query, output, type_ = os.urandom(8).hex(), b"", 0
        parameters = {"SCRIPT_FILENAME": "/share/reply.php", "REQUEST_METHOD": "GET", "QUERY_STRING": query}
        encoded = b"".join(bytes([len(k), len(v)]) + (k + v).encode() for k, v in parameters.items())
        stream.write(record(1, struct.pack(">HB5x", 1, 1)) + record(4, encoded) + record(4) + record(5))
        stream.flush()
        while type_ != 3:
            _, type_, _, length, padding, _ = struct.unpack(">BBHHBB", stream.read(8))
            content = stream.read(length + padding)[:length]
            output += content if type_ == 6 else b""
        pid, digest = output.split()[-2:]
        pids.add(pid)
        assert digest.decode() == hashlib.sha1(query.encode()).hexdigest() and len(pids) == 1, output
        yield


def run(index):
    try:
        for _ in globals()[kind](index):
            replies[0] += 1
            time.sleep(0.4)
    except Exception:
        traceback.print_exc()
        os._exit(1)


for i in range(8):
    threading.Thread(target=run, args=(i,), daemon=True).start()
while not os.path.exists("/run/over"):
    with open("/run/replies.new", "w") as f:
        print(replies[0], file=f)
    os.rename("/run/replies.new", "/run/replies")
    time.sleep(0.2)
