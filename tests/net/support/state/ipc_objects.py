# SPDX-License-Identifier: GPL-2.0
"""`make` creates one System V object of each kind and prints the identifiers; `show` describes all objects."""
import binascii
import ctypes
import struct
import sys

libc = ctypes.CDLL(None)
libc.shmat.restype = ctypes.c_void_p
KEY, CREATE, NOWAIT, MSG_COPY, GETALL, SETALL = 0x1234, 0o1640, 0o4000, 0o40000, 13, 17


def make():
    # Remove some objects first, so that the identifiers are not those that a new node would assign.
    for _ in range(5):
        libc.shmctl(libc.shmget(0, 1, CREATE), 0, None)
        libc.semctl(libc.semget(0, 1, CREATE), 0, 0)
        libc.msgctl(libc.msgget(0, CREATE), 0, None)
    shm, sem, msg = libc.shmget(KEY, 300001, CREATE), libc.semget(KEY, 3, CREATE), libc.msgget(KEY, CREATE)
    memory = libc.shmat(shm, None, 0)
    for offset in (0, 70000, 299996):
        ctypes.memmove(memory + offset, b"hello", 5)
    libc.semctl(sem, 0, SETALL, struct.pack("3H", 0, 7, 32767))
    libc.semop(sem, struct.pack("Hhh", 1, -1, 0), 1)
    for kind, text in ((9, b"first"), (1, b""), (2**40, bytes(range(256)) * 20)):
        libc.msgsnd(msg, struct.pack("q", kind) + text, len(text), 0)
    print(f"shm {shm}\nsem {sem}\nmsg {msg}")


def contents(kind, row):
    buf = ctypes.create_string_buffer(9000)
    if kind == "shm":
        return binascii.crc32(ctypes.string_at(libc.shmat(int(row["shmid"]), None, 0), int(row["size"])))
    if kind == "sem":
        libc.semctl(int(row["semid"]), 0, GETALL, buf)
        return row["otime"] != "0", struct.unpack_from(row["nsems"] + "H", buf)
    messages = []
    for i in range(int(row["qnum"])):
        size = libc.msgrcv(int(row["msqid"]), buf, 8192, ctypes.c_long(i), MSG_COPY | NOWAIT)
        messages.append((size, binascii.crc32(buf.raw[:8 + size])))
    return messages


def show():
    for kind in ("shm", "sem", "msg"):
        with open("/proc/sysvipc/" + kind) as f:
            names, *rows = [line.split() for line in f]
        for row in (dict(zip(names, values)) for values in rows):
            status = {k: v for k, v in row.items() if not k.endswith(("time", "pid", "rss", "swap"))}
            print(kind, status, contents(kind, row))


{"make": make, "show": show}[sys.argv[1]]()
