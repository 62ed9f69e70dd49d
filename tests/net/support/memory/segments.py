#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""segments.py PORT KIND...: holds memory of the given kinds; see the functions of the same names.

Each command is a line, and its answer ends with a line that has a dot:

  space   prints the size, the allocated blocks and the checksum of each file
  write   changes the System V segment
  attach  does that through a short-lived mapping
  check   prints "ok" if that segment has all changes
"""
import ctypes
import fcntl
import mmap
import os
import socket
import sys
import zlib

MIB = 1 << 20
KEEP_SIZE = 1
libc = ctypes.CDLL(None, use_errno=True)
libc.shmat.restype = libc.mmap.restype = ctypes.c_void_p
libc.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_long, ctypes.c_long]
files, held, changes = {}, [], []
segment = None


def create(path):
    return os.open(path, os.O_RDWR | os.O_CREAT, 0o600)


def deleted(path):
    fd = create(path)
    os.unlink(path)
    return fd


def preallocate(name, fd):
    """Leaves data, zeros, holes and preallocated ranges, of which one lies after the end."""
    os.ftruncate(fd, 8 * MIB)
    os.posix_fallocate(fd, 0, 3 * MIB)
    os.posix_fallocate(fd, 5 * MIB + 4096, 3 * 4096)
    assert libc.fallocate(fd, KEEP_SIZE, 9 * MIB, MIB) == 0
    os.pwrite(fd, b"data" * 2048 + bytes(MIB), MIB)
    files[name] = f"/proc/self/fd/{fd}"
    return fd


def map_only(name, fd):
    at = libc.mmap(None, 8 * MIB, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, 0)
    files[name] = f"/proc/self/map_files/{at:x}-{at + 8 * MIB:x}"
    os.close(fd)


def preallocated():
    os.mkdir("/dev/shm/inner")
    preallocate("named", create("/dev/shm/inner/named"))
    preallocate("deleted", deleted("/dev/shm/deleted"))
    preallocate("memfd", os.memfd_create("open"))
    preallocate("temporary", deleted("/tmp/segments"))
    map_only("mapped", preallocate("mapped", create("/dev/shm/mapped")))
    map_only("mapped memfd", preallocate("mapped memfd", os.memfd_create("mapped")))
    whole = create("/dev/shm/PostgreSQL.1")
    os.posix_fallocate(whole, 0, 8 * MIB)
    map_only("whole", whole)
    sealed = os.memfd_create("sealed", os.MFD_ALLOW_SEALING)
    os.posix_fallocate(sealed, 0, MIB + 1)
    fcntl.fcntl(sealed, fcntl.F_ADD_SEALS, fcntl.F_SEAL_GROW | fcntl.F_SEAL_WRITE)
    files["sealed"] = f"/proc/self/fd/{sealed}"


def filled(fd, mib):
    for _ in range(mib):
        os.write(fd, b"x" * MIB)
    return fd


def touched(mapping):
    mapping[::4096] = b"y" * (len(mapping) // 4096)
    held.append(mapping)


def heap():
    touched(mmap.mmap(-1, 20 * MIB, mmap.MAP_PRIVATE))


def memfd():
    held.append(mmap.mmap(filled(os.memfd_create("large"), 70), 0))


def unmapped():
    filled(create("/dev/shm/unmapped"), 40)
    filled(os.memfd_create("unmapped"), 40)


def private_file():
    fd = create("/share/private")
    os.ftruncate(fd, 90 * MIB)
    touched(mmap.mmap(fd, 0, mmap.MAP_PRIVATE))


def crowded():
    touched(mmap.mmap(-1, 66 * MIB))
    for page in range(0, 132, 2):
        held[-1].madvise(mmap.MADV_DONTFORK, page * 4096, 4096)


def forked():
    touched(mmap.mmap(-1, 40 * MIB, mmap.MAP_PRIVATE))
    if os.fork() == 0:
        libc.pause()


def sysv():
    global segment
    number = libc.shmget(0, 70 * MIB, 0o600)
    segment = number, libc.shmat(number, None, 0)
    ctypes.memset(segment[1], 1, 70 * MIB)


def change(at):
    ctypes.memset(at + len(changes) * 4096, 2, 1)
    changes.append(at)


def answer(command):
    if command == "space":
        for name, path in files.items():
            with open(path, "rb") as f:
                status = os.stat(path)
                yield f"{name} {status.st_size} {status.st_blocks} {zlib.crc32(f.read())}"
    elif command == "write":
        change(segment[1])
    elif command == "attach":
        at = libc.shmat(segment[0], None, 0)
        change(at)
        libc.shmdt(ctypes.c_void_p(at))
    else:
        yield "ok" if all(ctypes.string_at(segment[1] + i * 4096, 1) == b"\2" for i in range(len(changes))) else "wrong"


for kind in sys.argv[2:]:
    globals()[kind]()
server = socket.create_server(("", int(sys.argv[1])))
while True:
    with server.accept()[0] as client, client.makefile("r") as lines:
        for line in lines:
            client.sendall("".join(f"{text}\n" for text in [*answer(line.strip()), "."]).encode())
