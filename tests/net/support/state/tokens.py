# SPDX-License-Identifier: GPL-2.0
"""A parent, four workers and a child with two threads answer SIGUSR1 with random tokens, and with facts that must not change."""

import ctypes
import mmap
import os
import signal
import ssl
import threading
import zlib

MAP_DROPPABLE, MADV_WIPEONFORK = 8, 18
crypto, libc = ctypes.CDLL("libcrypto.so.3"), ctypes.CDLL(None)


def generate(function, size=16):
    data = ctypes.create_string_buffer(size)
    assert function(data, size, 0) > 0
    return data.raw


def stay_in_generator():
    os.nice(19)
    data = ctypes.create_string_buffer(1 << 20)
    while crypto.RAND_bytes(data, len(data)) == 1:
        pass
    os.abort()


def droppable_token():
    """Like the vDSO, this generator takes a new seed when its state is empty."""
    state = droppable[:16] if any(droppable[:16]) else os.urandom(16)
    droppable[:16] = (int.from_bytes(state) + 1).to_bytes(16)
    return state


def tokens():
    return [ssl.RAND_bytes(16), generate(crypto.RAND_priv_bytes), generate(libc.getrandom), droppable_token()]


def serve(name):
    wiped[:4] = b"kept"
    while True:
        lines = [f"token {name} {i} {token.hex()}\n" for i, token in enumerate(tokens())]
        with open(f"/share/answer.{name}", "w") as answer:
            answer.write("".join(lines) + f"facts {os.getpid()} {wiped[:4].decode()} {zlib.crc32(library)}\n")
        signal.sigwait([signal.SIGUSR1])


try:
    droppable = mmap.mmap(-1, 4096, MAP_DROPPABLE)
except OSError:  # before Linux 6.11
    droppable_token = lambda: os.urandom(16)  # noqa: E731, F811
wiped = mmap.mmap(-1, 4096, mmap.MAP_PRIVATE)
wiped.madvise(MADV_WIPEONFORK)
with open("/proc/self/maps") as maps, open(next(m for m in maps if "libcrypto" in m).split()[-1], "rb") as file:
    library = mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)
tokens()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
for child in range(1, 6):
    if not os.fork():
        if child == 5:
            threading.Thread(target=stay_in_generator).start()
        serve(child)
serve(0)
