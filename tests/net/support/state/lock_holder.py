# SPDX-License-Identifier: GPL-2.0
"""The programs of data/exclusive.sh. DIR has one file for each kind of lock.

lock_holder.py run DIR         hold all locks, count in /share/holder/beat, and report faults in /share/holder/fault
lock_holder.py list DIR        print the kinds whose locks are held
lock_holder.py take DIR KIND   print "taken", and hold that lock until stdin ends
"""
import fcntl, mmap, os, struct, sys, threading, time

KINDS = "posix", "ofd", "flock", "read", "child"


def open_file(name: str) -> int:
    return os.open(os.path.join(sys.argv[2], name), os.O_RDWR | os.O_CREAT, 0o666)


def lock(kind: str, mode: int = fcntl.F_WRLCK) -> int:
    fd = open_file(kind)
    if kind == "flock":
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    else:
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK if kind == "ofd" else fcntl.F_SETLK, struct.pack("hhqqi4x", mode, 0, 10, 20, 0))
    return fd


def is_held(kind: str) -> bool:
    try:
        os.close(lock(kind))
    except BlockingIOError:
        return True
    return False


def report(name: str, text: str) -> None:
    with open("/share/holder/" + name, "a") as f:
        print(text, file=f)


def locks_of(fd: int) -> list[list[str]]:
    with open("/proc/self/fdinfo/%d" % fd) as f:
        first = 3 if sys.argv[2].startswith("/nfs/") else 2  # NFS lists some OFD locks as POSIX locks
        return [words[first:5] + words[7:] for words in map(str.split, f) if words[0] == "lock:"]


def watch(fd: int) -> None:
    """A read that a migration interrupts may be inconsistent, so a difference must be seen twice."""
    wanted = locks_of(fd)
    while locks_of(fd) == wanted or locks_of(fd) == wanted:
        time.sleep(0.1)
    report("fault", "ran with %s instead of %s" % (locks_of(fd), wanted))


def run() -> None:
    fds = [lock("posix"), lock("ofd"), lock("flock"), lock("read", fcntl.F_RDLCK)]
    if os.fork() == 0:
        return watch(lock("child"))
    for fd in fds:
        threading.Thread(target=watch, args=(fd,)).start()
    # Neither an unlock nor a close writes this file back.
    fd = open_file("mapped")
    os.ftruncate(fd, 8)
    mapped = memoryview(mmap.mmap(fd, 8, trackfd=False)).cast("Q")
    os.close(fd)
    count = mapped[0]
    while mapped[0] == count:
        mapped[0] = count = count + 1
        os.close(open_file("ofd"))  # this would release a lock that was restored as a POSIX lock
        report("beat", "")
        time.sleep(0.1)
    report("fault", "the mapped file has %d instead of %d" % (mapped[0], count))


if sys.argv[1] == "run":
    run()
elif sys.argv[1] == "list":
    print(*filter(is_held, KINDS))
else:
    lock(sys.argv[3])
    print("taken", flush=True)
    sys.stdin.read()
