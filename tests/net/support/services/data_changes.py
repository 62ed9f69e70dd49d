# SPDX-License-Identifier: GPL-2.0
"""Changes a data directory in every way that the tracking must notice.

usage: data_changes.py DIR KIND[,KIND...]

The program prepares one file for each change and prints "ready". When /run/change exists, it makes each change of
these kinds once and prints "changed". No later write can therefore hide a change that was missed.
"""
import ctypes
import mmap
import os
import sys
import time

import aio

libc = ctypes.CDLL(None, use_errno=True)
libc.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_long, ctypes.c_long]
libc.mmap.restype = ctypes.c_void_p
SIZE = 300_000
NEW = os.urandom(5000)
KINDS = {}


def change(kind, flags=os.O_RDWR):
    """Registers a generator, which runs up to its `yield` before the migration and gets a file of its name."""

    def register(function):
        KINDS.setdefault(kind, []).append((function, flags))

    return register


def put(path, data=NEW):
    with open(path, "wb") as file:
        file.write(data)


@change("ranges")
def positioned(fd):
    yield
    os.pwrite(fd, NEW, 10_001)
    os.pwritev(fd, [NEW, NEW], 100_000)
    os.pwrite(fd, NEW, SIZE + 1_000_000)


@change("ranges")
def sequential(fd):
    yield
    os.lseek(fd, 20_000, os.SEEK_SET)
    os.write(fd, NEW)
    os.writev(fd, [NEW, NEW])
    os.pwritev(fd, [NEW], -1, os.RWF_DSYNC)


@change("ranges", os.O_WRONLY | os.O_APPEND)
def appended(fd):
    yield
    os.write(fd, NEW)
    os.pwrite(fd, NEW, 0)


@change("ranges")
def copied(fd):
    yield
    put("origin")
    origin = os.open("origin", os.O_RDONLY)
    os.sendfile(fd, origin, 0, 5000)
    os.copy_file_range(origin, fd, 5000, 0, 200_000)
    read, write = os.pipe()
    os.write(write, NEW)
    os.splice(read, fd, 5000)


@change("ranges")
def shrunk(fd):
    yield
    os.ftruncate(fd, 1000)
    os.ftruncate(fd, SIZE)


@change("ranges")
def reopened(fd):
    yield
    os.pwrite(os.open("reopened", os.O_WRONLY | os.O_TRUNC), b"x", SIZE - 1)


@change("ranges")
def punched(fd):
    yield
    assert libc.fallocate(fd, 3, 5000, 100_000) == 0
    libc.fallocate(fd, 0x10, 200_000, 9000)  # tmpfs cannot zero or collapse a range


@change("ranges")
def collapsed(fd):
    yield
    libc.fallocate(fd, 0x08, 8192, 8192)


@change("ranges")
def direct(fd):
    page = mmap.mmap(-1, 4096, flags=mmap.MAP_PRIVATE)
    page.write(NEW[:4096])
    yield
    fd = os.open("direct", os.O_WRONLY | os.O_DIRECT)
    os.pwrite(fd, page, 8192)
    os.close(fd)


@change("ranges")
def by_child(fd):
    yield
    if os.fork() == 0:
        os.pwrite(fd, NEW, 7)
        os._exit(0)
    os.wait()


@change("ranges")
def linked(fd):
    yield
    os.link("linked", "../outside")
    put("../outside", bytes(SIZE))
    os.unlink("../outside")
    os.link("linked", "linked.2")


@change("ranges")
def attributes(fd):
    os.setxattr(fd, "user.gone", b"1")
    os.symlink("a", "symlink")
    yield
    os.removexattr(fd, "user.gone")
    os.setxattr(fd, "user.new", b"2")
    os.fchown(fd, 7, 8)
    os.fchmod(fd, 0o4750)
    os.utime(fd, (1, 2))
    os.lchown("symlink", 9, 9)
    os.chmod(".", 0o751)


@change("ranges")
def names(fd):
    os.makedirs("a/b/c")
    os.mkdir("leaves")
    for path in "a/b/c/file", "leaves/file", "one", "two", "becomes-directory":
        put(path, os.urandom(100))
    put("a/large", os.urandom(8 << 20))
    yield
    os.rename("a/b", "b")
    os.rename("a", "b/c/a")
    put("b/c/file")
    os.rename("leaves", "../left")
    put("../left/file")
    os.rename("../left", "returned")
    assert libc.renameat2(-100, b"one", -100, b"two", 2) == 0  # RENAME_EXCHANGE
    os.unlink("becomes-directory")
    os.makedirs("becomes-directory/below")
    os.mkfifo("fifo")
    os.rename("names", "a")


@change("mappings")
def mapped_before(fd):
    memory = mmap.mmap(fd, SIZE)
    memory[9000] ^= 1
    os.close(fd)
    yield
    memory[9000] ^= 1
    yield


@change("mappings")
def mapped_briefly(fd):
    yield
    with mmap.mmap(fd, SIZE) as memory:
        memory[9000] ^= 1


@change("mappings")
def unprotected(fd):
    address = libc.mmap(None, SIZE, mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    yield
    assert libc.mprotect(ctypes.c_void_p(address), 4096, mmap.PROT_READ | mmap.PROT_WRITE) == 0
    ctypes.memmove(address, NEW, 100)


@change("truncations")
def truncated_twice(fd):
    yield
    os.truncate("truncated_twice", 0)
    os.truncate("truncated_twice", SIZE + 1)


@change("truncations")
def truncated_and_extended(fd):
    os.symlink("truncated_and_extended", "alias")
    yield
    os.truncate("alias", 10)
    os.pwrite(fd, b"x", SIZE - 1)


@change("truncations")
def truncated_by_reader(fd):
    yield
    os.open("truncated_by_reader", os.O_RDONLY | os.O_TRUNC)
    os.pwrite(fd, b"x", SIZE - 1)


@change("truncations")
def bystander(fd):
    os.write(fd, os.urandom(8 << 20))
    yield
    for length in 0, 5000, 0:
        os.pwrite(fd, NEW, length)
        os.truncate("foreign", length)


@change("ranges")
def submitted(fd):
    context = aio.setup()
    yield
    direct, appending = os.open("submitted", os.O_WRONLY | os.O_DIRECT), os.open("submitted", os.O_WRONLY | os.O_APPEND)
    for to, offset in (fd, 77), (direct, 65536), (appending, 0):
        aio.submit(context, aio.PWRITE, to, aio.page, offset)
        assert aio.result(context) == len(aio.page)


@change("ranges")
def sparse(fd):
    os.ftruncate(fd, 100 * SIZE)
    yield
    assert libc.fallocate(fd, 3, 8192, 8192) == 0
    os.pwrite(fd, NEW, 1000)
    os.pwrite(fd, NEW, 50 * SIZE)


@change("database")
def written_through_mapping(fd):
    os.write(fd, os.urandom(8 << 20))
    memory = mmap.mmap(fd, 8 << 20)
    memory[9000] ^= 1  # this page is dirty when the migration begins
    yield
    memory[9000] ^= 1
    if os.fork() == 0:
        memory[5 << 20] ^= 1
        os._exit(0)
    os.wait()
    memory.flush()
    memory[7 << 20] ^= 1
    yield


@change("opaque")
def entered(fd):
    yield
    libc.syscall(426, -1, 0, 0, 0, 0, 0)  # io_uring_enter()


@change("many-writes")
def rewritten(fd):
    last = os.open("last", os.O_RDWR | os.O_CREAT)
    os.write(last, NEW)
    yield
    for _ in range(60_000):
        os.pwrite(fd, b"x", 0)
    os.pwrite(last, b"after the overflow", 0)


@change("many-names")
def created(fd):
    yield
    for i in range(17_000):
        os.symlink("x", str(i))
        os.unlink(str(i))
    put("after-the-overflow")


def main():
    os.chdir(sys.argv[1])
    changes = []
    for function, flags in [entry for kind in sys.argv[2].split(",") for entry in KINDS[kind]]:
        put(function.__name__, os.urandom(SIZE))
        changes.append(function(os.open(function.__name__, flags)))
        next(changes[-1])
    put("foreign", os.urandom(SIZE))
    print("ready", flush=True)
    while not os.path.exists("/run/change"):
        time.sleep(0.05)
    for rest in changes:
        next(rest, None)
    print("changed", flush=True)
    time.sleep(10_000)


main()
