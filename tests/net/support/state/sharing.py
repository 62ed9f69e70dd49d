# SPDX-License-Identifier: GPL-2.0
"""sharing.py giver|taker CASE...: the giver passes one object for each case to the taker, and both keep it.

The connection is then closed, so nothing else links the two programs. Each prints "ready".
"""
import ctypes, mmap, os, select, signal, socket, sys

libc = ctypes.CDLL(None)
role, cases = sys.argv[1], sys.argv[2:]
kept = []


def file(path, flags=os.O_RDWR):
    with open(path, "ab") as f:
        f.truncate(4096)
    return os.open(path, flags)


def unlinked(path, flags=os.O_RDWR):
    fd = file(path, flags)
    os.unlink(path)
    return fd


def memfd():
    fd = os.memfd_create("ring")
    os.ftruncate(fd, 4096)
    return fd


def anonymous():
    kept.append(mmap.mmap(-1, 4096))
    start = ctypes.addressof(ctypes.c_char.from_buffer(kept[-1]))
    return os.open("/proc/self/map_files/%x-%x" % (start, start + 4096), os.O_RDWR)


def owned(thing):
    kept.append(thing)
    return thing.fileno()


def reopened(fd, flags=os.O_RDWR):
    again = os.open("/proc/self/fd/%d" % fd, flags)
    os.close(fd)
    return again


def only_mapped(fd):
    fd = reopened(fd)
    libc.mmap(None, 4096, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, 0)
    os.close(fd)


# Each case creates an object, and says how the giver and the taker keep it.
keep = lambda fd: None
CASES = {
    "memfd": (memfd, only_mapped, only_mapped),
    "anonymous": (anonymous, os.close, only_mapped),
    "shm": (lambda: file("/dev/shm/ring"), only_mapped, only_mapped),
    "named": (lambda: file("/run/ring"), only_mapped, only_mapped),
    "deleted": (lambda: unlinked("/run/deleted"), keep, lambda fd: reopened(fd, os.O_RDONLY)),
    "eventfd": (lambda: os.eventfd(0), keep, keep),
    "timerfd": (lambda: libc.timerfd_create(1, 0), keep, keep),
    "epoll": (lambda: owned(select.epoll()), keep, keep),
    "position": (lambda: file("/share/input", os.O_RDONLY), keep, keep),
    "socket": (lambda: owned(socket.socket(type=socket.SOCK_DGRAM)), keep, keep),
    "pipe": (lambda: os.pipe()[1], keep, keep),
    "unread": (lambda: os.eventfd(0), keep, None),
    # A migration splits none of these.
    "given": (memfd, os.close, only_mapped),
    "log": (lambda: file("/share/log", os.O_WRONLY | os.O_APPEND), keep, keep),
    "null": (lambda: os.open("/dev/null", os.O_RDWR), keep, keep),
    "constant": (lambda: unlinked("/run/constant", os.O_RDONLY), keep, lambda fd: reopened(fd, os.O_RDONLY)),
}

if role == "giver":
    with socket.create_server("\0" + cases[0], family=socket.AF_UNIX) as listener:
        print("listening", flush=True)
        link = listener.accept()[0]
    for case in cases:
        fd = CASES[case][0]()
        socket.send_fds(link, [b"x"], [fd])
        CASES[case][1](fd)
    link.close()
else:
    link = socket.socket(socket.AF_UNIX)
    link.connect("\0" + cases[0])
    for case in cases:
        if CASES[case][2]:
            CASES[case][2](socket.recv_fds(link, 1, 1)[1][0])
    if "unread" not in cases:
        link.recv(1)
        link.close()
print("ready", flush=True)
signal.pause()
