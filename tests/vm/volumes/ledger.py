#!/usr/bin/python3 -S
# SPDX-License-Identifier: GPL-2.0
"""An SQLite server, and a client that detects lost commits in SQLite, PostgreSQL or an IMAP mailbox.

    ledger.py serve DIR [DATABASE]
    ledger.py sqlite|postgres|imap HOST PORT PERIOD [TIMEOUT]

The client appends the numbers 1, 2, ... and prints "ok N MILLISECONDS" for each. It prints "error" when its connection
breaks, and "LOST" if the server lacks an acknowledged number.
"""
import os
import socket
import struct
import sys
import time

PORT = 7100
CREATE = "create table if not exists ledger (n integer primary key, filler text)"
COUNT = "select case when count(*) = coalesce(max(n), 0) then count(*) else -1 end from ledger"


def answer(connection, path):
    import sqlite3
    database = sqlite3.connect(path, isolation_level=None, timeout=60)
    database.executescript("pragma journal_mode = wal; pragma synchronous = full; pragma wal_autocheckpoint = 50")
    for line in connection.makefile():
        try:
            reply = str((database.execute(line).fetchall() or [[""]])[0][0])
        except sqlite3.Error as error:
            reply = f"error: {error}"
        connection.sendall(reply.encode() + b"\n")


def serve(directory, path=None):
    """Each client gets a thread with its own SQLite connection. A deleted file makes every mount write."""
    import threading
    with open(directory + "/deleted", "w") as deleted, socket.create_server(("", PORT)) as listener:
        os.unlink(deleted.name)
        while True:
            threading.Thread(target=answer, args=(listener.accept()[0], path or directory + "/db"), daemon=True).start()


class Sqlite:
    def __init__(self, connection):
        self.send, self.replies = connection.sendall, connection.makefile("rb")
        self.begin()

    def begin(self):
        self.query(CREATE)

    def query(self, text):
        self.send(text.encode() + b"\n")
        reply = self.replies.readline()
        if not reply or reply.startswith(b"error"):
            raise OSError(reply)
        return reply

    def count(self):
        return int(self.query(COUNT))

    def append(self, n):
        self.query(f"insert into ledger values ({n}, '{'x' * 200}')")


class Postgres(Sqlite):
    def begin(self):
        self.exchange(b"", b"\0\3\0\0user\0postgres\0\0")
        self.query(CREATE)

    def query(self, text):
        return self.exchange(b"Q", text.encode() + b"\0")

    def exchange(self, kind, body):
        self.send(kind + struct.pack("!I", len(body) + 4) + body)
        value = None
        while kind != b"Z":
            kind, size = struct.unpack("!cI", self.replies.read(5))
            body = self.replies.read(size - 4)
            if kind == b"E":
                raise OSError(body)
            value = body[6:] if kind == b"D" else value
        return value


class Imap(Sqlite):
    def begin(self):
        self.query("login test test")

    def query(self, text):
        self.send(f"a {text}\r\n".encode())
        lines = [b"*"]
        while lines[-1].startswith(b"*"):
            lines.append(self.replies.readline())
        if not lines[-1].startswith(b"a OK"):
            raise OSError(lines[-1])
        return lines

    def count(self):
        return next(int(line.split()[1]) for line in self.query("select inbox") if b" EXISTS" in line)

    def append(self, n):
        mail = f"Subject: {n}\r\n\r\ntext\r\n"
        self.query(f"append inbox {{{len(mail)}+}}\r\n{mail}")


def write(protocol, address, period, timeout=300):
    acknowledged = 0
    while True:
        try:
            with socket.create_connection(address, timeout) as connection:
                # Without probes, a client whose request was acknowledged before a power cut gets no reset.
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for option, value in (socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 127):
                    connection.setsockopt(socket.IPPROTO_TCP, option, value)
                server = protocol(connection)
                while True:
                    began = time.monotonic()
                    n = server.count() + 1
                    if n <= acknowledged:
                        print("LOST", acknowledged - n + 1, flush=True)
                    server.append(n)
                    acknowledged = n
                    print("ok", n, round((time.monotonic() - began) * 1000), flush=True)
                    time.sleep(period)
        except (OSError, struct.error) as error:
            print("error" if acknowledged else "waiting", error, flush=True)
            time.sleep(period)


if sys.argv[1] == "serve":
    serve(*sys.argv[2:])
write({"sqlite": Sqlite, "postgres": Postgres, "imap": Imap}[sys.argv[1]], tuple(sys.argv[2:4]), *map(float, sys.argv[4:]))
