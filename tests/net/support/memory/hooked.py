#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""hooked.py PORT: holds state of each kind that only netssi's hooks in CRIU restore.

It answers each line with "ok" or with the names of the kinds that have changed, and then with a line that has a dot.
"""
import ctypes
import fcntl
import mmap
import os
import select
import socket
import struct
import sys
import zlib

SIZE = 8 << 20
NORESERVE = 0x4000
libc = ctypes.CDLL(None)
libc.shmat.restype = ctypes.c_void_p
probes = {}


def fill(name, memory):
    memory[:] = os.urandom(SIZE)
    probes[name] = lambda: zlib.crc32(memory)


def fill_memfd(name, flags=0):
    fd = os.memfd_create("same name", flags)
    os.ftruncate(fd, SIZE)
    fill(name, mmap.mmap(fd, 0))
    probes[name + " through its fd"] = lambda: (zlib.crc32(os.pread(fd, SIZE, 0)), fcntl.fcntl(fd, fcntl.F_GET_SEALS))
    return fd


def peer_of(sock):
    return struct.unpack("3i", sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))


# The segments have one size, so only their identity tells them apart.
fill("private", mmap.mmap(-1, SIZE, mmap.MAP_PRIVATE))
fill("anonymous", mmap.mmap(-1, SIZE))
fill("second anonymous", mmap.mmap(-1, SIZE))
fill_memfd("memfd")
fcntl.fcntl(fill_memfd("sealed", os.MFD_ALLOW_SEALING), fcntl.F_ADD_SEALS, fcntl.F_SEAL_GROW)
fill("System V", (ctypes.c_char * SIZE).from_address(libc.shmat(libc.shmget(0, SIZE, 0o600), None, 0)))
# CRIU 4.3 treats an inaccessible page specially if the kernel does not account for it.
guarded = mmap.mmap(-1, 2 * SIZE + 4096, mmap.MAP_PRIVATE | NORESERVE)
fill("before a guard", memoryview(guarded)[:SIZE])
fill("after a guard", memoryview(guarded)[-SIZE:])
assert libc.mprotect(ctypes.byref(ctypes.c_char.from_buffer(guarded, SIZE)), 4096, 0) == 0
small = mmap.mmap(-1, 4096)
small[:4] = b"CRIU"
probes["small"] = lambda: small[:]

semaphore = os.eventfd(3, os.EFD_SEMAPHORE)
probes["eventfd"] = lambda: (os.eventfd_read(semaphore), os.eventfd_write(semaphore, 1))
epoll = select.epoll()
epoll.register(os.eventfd(1), select.EPOLLIN | select.EPOLLET)
epoll.poll(0)
probes["epoll"] = lambda: epoll.poll(0)

pair = socket.socketpair()
probes["pair"] = lambda: peer_of(pair[0])
listener = socket.socket(socket.AF_UNIX)
listener.bind("\0hooked")
listener.listen()
probes["listener"] = lambda: peer_of(listener)
abandoned = socket.socketpair(type=socket.SOCK_DGRAM)[0]
probes["abandoned"] = lambda: select.select([abandoned], [], [], 0)[0]

first = {name: probe() for name, probe in probes.items()}
server = socket.create_server(("", int(sys.argv[1])))
while True:
    with server.accept()[0] as client, client.makefile("r") as lines:
        for _ in lines:
            changed = ", ".join(name for name, probe in probes.items() if probe() != first[name])
            client.sendall(f"{changed or 'ok'}\n.\n".encode())
