#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""workers.py PORT [KIND...]: a forking server whose children check their own state.

Each connection gets a child. The client's first line names a kind of state, which the child creates. For each further
line, the child verifies that state and replies "ok PID" or a complaint. The KINDs of the command line are children
without a connection. The line "turn KIND" makes a child create another state, and "exit" ends it.
"""
import ctypes, fcntl, hashlib, mmap, os, random, resource, select, signal, socket, sys, threading, time

libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = libc.mremap.restype = ctypes.c_void_p
PAGE = 4096
SPARE = 1 << 40  # an unused address
DATA = "/share"
inherited = mmap.mmap(-1, 8 << 20, mmap.MAP_PRIVATE)
inherited.write(random.randbytes(len(inherited)))
counters = mmap.mmap(-1, int(os.environ.get("WORKERS_SHARED_MB", 1)) << 20)
counters[:] = b"\1" * len(counters)
ledger = memoryview(mmap.mmap(-1, PAGE)).cast("q")
RECEIVER, SENT, FORKED, WATCHED = range(4)
parent_pipe, parent_poll = os.pipe(), select.epoll()


def unchanged(look):
    before = look()
    while True:
        yield
        assert look() == before, "%r became %r" % (before, look())


def proc(name):
    with open("/proc/self/" + name) as f:
        return f.read()


def status(*keys):
    return [line for line in proc("status").splitlines() if line.startswith(keys)]


def address_of(buffer):
    return ctypes.addressof(ctypes.c_char.from_buffer(buffer))


def map_at(address, size):
    MAP_FIXED_NOREPLACE = 0x100000
    assert libc.mmap(ctypes.c_void_p(address), size, 3, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) == address
    ctypes.memset(address, 1, size)


def plain():
    yield from unchanged(lambda: (os.getpid(), os.getppid(), hashlib.sha1(inherited).digest(), sorted(os.listdir("/proc/self/fd"))))


def memory():
    """Changed, dropped, protected, new and extended pages."""
    inherited[PAGE:2 * PAGE] = os.urandom(PAGE)
    inherited.madvise(mmap.MADV_DONTNEED, 8 * PAGE, 4 * PAGE)
    inherited[20 * PAGE] ^= 1
    assert libc.mprotect(ctypes.c_void_p(address_of(inherited) + 20 * PAGE), PAGE, mmap.PROT_READ) == 0
    own = mmap.mmap(-1, 1 << 20, mmap.MAP_PRIVATE)
    own.write(os.urandom(len(own) // 2))
    own.madvise(mmap.MADV_DONTDUMP)
    heap = [os.urandom(3000) for _ in range(500)]
    with open(sys.executable, "rb") as f:
        patched = mmap.mmap(f.fileno(), 4 * PAGE, mmap.MAP_PRIVATE, offset=PAGE)
    patched[5] ^= 1
    for _ in unchanged(lambda: [hashlib.sha1(m).digest() for m in (inherited, own[:1 << 20], patched, b"".join(heap))]):
        own.resize(len(own) + PAGE)
        yield


def scattered():
    """Every second page of a large mapping is in use."""
    own = mmap.mmap(-1, 8192 * PAGE, mmap.MAP_PRIVATE)
    own.madvise(mmap.MADV_NOHUGEPAGE)
    own[::2 * PAGE] = os.urandom(4096)
    yield from unchanged(lambda: own[::2 * PAGE])


def overlapping():
    """A mapping whose upper half is an unrelated mapping in the parent."""
    libc.munmap(ctypes.c_void_p(SPARE + 16 * PAGE), 16 * PAGE)
    map_at(SPARE, 32 * PAGE)
    while True:
        yield
        for old, new in (32, 33), (33, 32):
            assert libc.mremap(ctypes.c_void_p(SPARE), old * PAGE, new * PAGE, 0) == SPARE, os.strerror(ctypes.get_errno())


def stack():
    """The stack is larger than the parent's."""
    def descend(depth):
        if depth:
            return sorted([0], key=lambda _: descend(depth - 1))
        return 0

    descend(200)
    yield from unchanged(lambda: (status("VmStk"), descend(200)))


def writer():
    """Changes its memory all the time, and checks every word."""
    words = memoryview(mmap.mmap(-1, 1 << 20, mmap.MAP_PRIVATE)).cast("Q")
    total = [0]

    def write(*_):
        words[random.randrange(len(words))] += 1
        total[0] += 1

    signal.signal(signal.SIGALRM, write)
    signal.setitimer(signal.ITIMER_REAL, 0.002, 0.002)
    while True:
        before = total[0]
        yield
        while total[0] == before:
            signal.pause()
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
        assert sum(words) == total[0]
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])


def files():
    """Files with positions and flags, duplicates, renumbered descriptors and another directory."""
    path = "%s/worker-%d" % (DATA, os.getpid())
    with open(path, "wb") as f:
        f.write(bytes(range(256)))
    reader, appender = os.open(path, os.O_RDONLY), os.open(path, os.O_WRONLY | os.O_APPEND)
    os.lseek(reader, 7, os.SEEK_SET)
    os.dup2(reader, 300)
    os.dup2(parent_pipe[0], 200, inheritable=False)
    os.dup2(parent_pipe[1], parent_pipe[0])
    many = [os.open("/dev/null", os.O_RDWR) for _ in range(280)]
    os.chdir(DATA)
    shared = mmap.mmap(os.open(path, os.O_RDWR), 256)
    fds = [reader, appender, 300, 200, *parent_pipe, *many]
    for _ in unchanged(lambda: (os.getcwd(), [(fcntl.fcntl(fd, fcntl.F_GETFL), os.get_inheritable(fd)) for fd in fds])):
        os.lseek(reader, 1, os.SEEK_CUR)
        at = os.lseek(300, 0, os.SEEK_CUR)
        yield
        assert os.lseek(reader, 0, os.SEEK_CUR) == os.lseek(300, 0, os.SEEK_CUR) == at
        shared[0] = at
        assert os.pread(300, 1, 0)[0] == at
        os.write(parent_pipe[0], b"x")
        assert os.read(200, 1) == b"x"


def events():
    """An epoll set with a signalfd, an eventfd and an empty pipe."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    signals = libc.signalfd(-1, ctypes.byref(ctypes.c_uint64(1 << signal.SIGUSR1 - 1)), os.O_NONBLOCK)
    counter, pipe, poll = os.eventfd(0, os.EFD_SEMAPHORE), os.pipe(), select.epoll()
    for fd in signals, counter, pipe[0]:
        poll.register(fd, select.EPOLLIN)
    while True:
        os.eventfd_write(counter, 2)
        yield
        assert [os.eventfd_read(counter), os.eventfd_read(counter), poll.poll(0)] == [1, 1, []]
        os.kill(os.getpid(), signal.SIGUSR1)
        os.write(pipe[1], b"x")
        assert sorted(fd for fd, _ in poll.poll(0)) == sorted([signals, pipe[0]])
        os.read(signals, 128), os.read(pipe[0], 1)


def numbers():
    """Timer IDs continue, and an entry in an inherited epoll set keeps the number of a duplicate."""
    timer, fd = ctypes.c_void_p(), os.dup2(parent_pipe[0], 400)
    for expected in range(1000):
        assert libc.timer_create(time.CLOCK_MONOTONIC, None, ctypes.byref(timer)) == libc.timer_delete(timer) == 0
        assert (timer.value or 0) == expected, timer
        parent_poll.register(fd, select.EPOLLIN)
        yield
        parent_poll.unregister(fd)


def signals():
    """Handlers, pending signals and a timer."""
    wanted = [signal.SIGUSR2, signal.SIGCONT, signal.SIGRTMIN, signal.SIGRTMIN]
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: 0)
    signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
    signal.setitimer(signal.ITIMER_REAL, 5000, 7)
    for _ in unchanged(lambda: status("SigBlk", "SigIgn", "SigCgt")):
        for number in wanted:
            os.kill(os.getpid(), number)
        yield
        left, interval = signal.getitimer(signal.ITIMER_REAL)
        assert 1000 < left < 5000 and interval == 7
        assert [signal.sigtimedwait(wanted, 0).si_signo for _ in wanted] == wanted


def attributes():
    os.setsid()
    os.nice(3)
    os.umask(0o27)
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
    resource.setrlimit(resource.RLIMIT_NOFILE, (100, 200))
    libc.prctl(15, b"renamed"), libc.prctl(1, signal.SIGKILL), libc.prctl(4, 0)
    with open("/proc/self/oom_score_adj", "w") as f:
        f.write("123")
    death = ctypes.c_int()
    yield from unchanged(lambda: (os.getsid(0), os.nice(0), status("Name", "Umask", "Cpus_allowed:"), proc("oom_score_adj"), libc.prctl(3),
                                  resource.getrlimit(resource.RLIMIT_NOFILE), libc.prctl(2, ctypes.byref(death)), death.value))


def dontfork():
    region = mmap.mmap(-1, PAGE, mmap.MAP_PRIVATE)
    region.madvise(mmap.MADV_DONTFORK)
    region[0] = 7
    yield from unchanged(lambda: (region[0], proc("smaps").count(" dc ")))


def user():
    os.setgroups([5, 6])
    os.setgid(65534)
    os.setuid(65534)
    yield from unchanged(lambda: (status("Uid", "Gid", "Groups", "Cap"), libc.prctl(3)))


def shared():
    """Counts in a random page of the shared memory."""
    while True:
        at = random.randrange(len(counters) // PAGE) * PAGE + 8 * random.randrange(PAGE // 8)
        memoryview(counters).cast("Q")[at // 8] += 1
        yield


def summing():
    """Reports the sum of the counts."""
    while True:
        words = memoryview(counters).cast("Q")
        yield sum(words) - 0x0101010101010101 * len(words)


def repeat(seconds, work):
    """The timer starts again only after the work, so that its handler never runs twice at once."""
    def handler(*_):
        work()
        signal.setitimer(signal.ITIMER_REAL, seconds)

    signal.signal(signal.SIGALRM, handler)
    signal.setitimer(signal.ITIMER_REAL, seconds)


def quietly(look):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    result = look()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
    return result


def receiver():
    """Counts the queued signals of `sender`."""
    received = [0]

    def drain():
        while signal.sigtimedwait([signal.SIGRTMIN], 0):
            received[0] += 1

    def counts():
        before = ledger[SENT]
        drain()
        return before, received[0], ledger[SENT] + 1

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN])
    ledger[RECEIVER] = os.getpid()
    repeat(0.005, drain)
    while True:
        yield
        at_least, found, at_most = quietly(counts)
        assert 0 < at_least <= found <= at_most, (at_least, found, at_most)


def sender():
    def send():
        os.kill(ledger[RECEIVER], signal.SIGRTMIN)
        ledger[SENT] += 1

    repeat(0.002, send)
    yield from plain()


def forker():
    """Each of its short-lived children counts once."""
    forks = [0]

    def fork():
        pid = os.fork()
        if pid == 0:
            ledger[FORKED] += 1
            os._exit(7)
        forks[0] += os.waitpid(pid, 0)[1] == 7 << 8

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    repeat(0.02, fork)
    while True:
        yield
        assert quietly(lambda: forks[0] == ledger[FORKED] > 0)


# ---- states that leave the child to CRIU ----


def threads():
    threading.Thread(target=time.sleep, args=(1e6,), daemon=True).start()
    yield from unchanged(lambda: status("Threads"))


def lock():
    fd = os.open("/run/worker-lock-%d" % os.getpid(), os.O_CREAT | os.O_RDWR)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    yield from unchanged(lambda: "lock:" in proc("fdinfo/%d" % fd))


def deleted():
    fd = os.memfd_create("own")
    os.write(fd, b"kept")
    yield from unchanged(lambda: os.pread(fd, 4, 0))


def unix():
    a, b = socket.socketpair()
    while True:
        a.send(b"x")
        yield
        assert b.recv(1) == b"x"


def busy_pipe():
    reader, writer = os.pipe()
    while True:
        os.write(writer, b"x")
        yield
        assert os.read(reader, 1) == b"x"


def own_shared():
    region = mmap.mmap(-1, PAGE)
    region[0] = 7
    yield from unchanged(lambda: region[0])


def fired():
    counter, poll = os.eventfd(1), select.epoll()
    poll.register(counter, select.EPOLLIN | select.EPOLLONESHOT)
    poll.poll(0)
    yield from unchanged(lambda: poll.poll(0))


def own_signal():
    """F_SETSIG on a file without an owner."""
    fd = os.open("/etc/passwd", os.O_RDONLY)
    fcntl.fcntl(fd, fcntl.F_SETSIG, signal.SIGRTMIN)
    yield from unchanged(lambda: fcntl.fcntl(fd, fcntl.F_GETSIG))


def socket_signal():
    """The same on the client's connection, which then cannot take the fast path."""
    fcntl.fcntl(client, fcntl.F_SETSIG, signal.SIGRTMIN)
    yield from unchanged(lambda: fcntl.fcntl(client, fcntl.F_GETSIG))


def pipe_owner():
    reader, _ = os.pipe()
    os.fchown(reader, 1, 1)
    yield from unchanged(lambda: os.fstat(reader)[4:6])


def busy_polling():
    poll = select.epoll()
    fcntl.ioctl(poll, 0x40088A01, (50).to_bytes(8, "little"))  # EPIOCSPARAMS
    yield from unchanged(lambda: fcntl.ioctl(poll, 0x80088A02, bytes(8)))


def watched():
    """A sibling has one of its files in /proc open."""
    ledger[WATCHED] = os.getpid()
    yield from plain()


def watcher():
    fd = os.open("/proc/%d/comm" % ledger[WATCHED], os.O_RDONLY)
    yield from unchanged(lambda: os.pread(fd, 99, 0))


# ---- states that block a migration, although the child qualifies as a worker ----


def database():
    """An SQLite database in a data directory."""
    os.write(os.open("/srv/workers/db", os.O_CREAT | os.O_RDWR), b"SQLite format 3\0".ljust(PAGE, b"\0"))
    yield from plain()


def local_file():
    """A file that the other node lacks."""
    os.open("/srv/local-%d" % os.getpid(), os.O_CREAT | os.O_RDWR)
    yield from plain()


def other_file():
    """A file that has other content on the other node."""
    os.open("/srv/other", os.O_RDONLY)
    yield from plain()


# ---- the server ----


def serve(connection):
    global client
    client = connection
    lines = connection.makefile("rw", 1)
    state = globals()[lines.readline().strip()]()
    while True:
        try:
            result = next(state)
            print("ok", os.getpid() if result is None else result, file=lines)
        except Exception as e:
            print(type(e).__name__, e, file=lines)
        line = lines.readline()
        if not line or line == "exit\n":
            return
        if line.startswith("turn "):
            state = globals()[line.split()[1]]()


def idle(kind):
    if kind == "exec":
        os.execvp("sleep", ["sleep", "100000"])
    state = globals()[kind]()
    next(state)
    time.sleep(1e6)


def in_child(work, argument):
    if os.fork() == 0:
        try:
            work(argument)
        finally:
            os._exit(0)


def main():
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    map_at(SPARE + 16 * PAGE, 16 * PAGE)
    for kind in sys.argv[2:]:
        in_child(idle, kind)
    listener = socket.create_server(("", int(sys.argv[1])), backlog=512)
    while True:
        connection, _ = listener.accept()
        in_child(serve, connection)
        connection.close()


main()
