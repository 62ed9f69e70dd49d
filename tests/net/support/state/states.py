# SPDX-License-Identifier: GPL-2.0
"""states.py CASE DIR: put a process into a given state and verify on request that the state is intact.

Each case is a generator. It sets up the state before its first `yield` and verifies it between one
`yield` and the next. When the word in DIR/CASE.ask changes, the case resumes, and the word is written
to DIR/CASE.said followed by "ok" or the error. The word is also the value of the `yield`. On
"remedy", the case removes the migration blocker as netctl advises.
"""
import array, ctypes, errno, fcntl, mmap, os, pty, resource, select, signal, socket, struct, subprocess, sys, termios, threading, time, traceback

socket.setdefaulttimeout(20)
libc = ctypes.CDLL(None, use_errno=True)
DIR = sys.argv[2] if len(sys.argv) > 2 else "/share"
TAKEOVER = os.environ.get("STATES_TAKEOVER")  # expect the losses that docs/how-to/shadows.md lists
IOPRIO_SET, IOPRIO_GET = (251, 252) if os.uname().machine == "x86_64" else (30, 31)


def call(name, *args):
    r = getattr(libc, name)(*args)
    if r < 0:
        e = ctypes.get_errno()
        raise OSError(e, "%s: %s" % (name, os.strerror(e)))
    return r


def same(got, wanted, what="value"):
    assert got == wanted, "%s: %.80r, not %.80r" % (what, got, wanted)


def sleeper(*before):
    """Fork a child that calls the `before` functions and then sleeps."""
    pid = os.fork()
    if pid == 0:
        for fn in before:
            fn()
        while True:
            time.sleep(1000)
    return pid


def stat(pid):
    """Return the state, parent PID, process group, session and terminal of a process."""
    with open("/proc/%d/stat" % pid) as f:
        f = f.read().rsplit(")", 1)[1].split()
    return [f[0]] + [int(x) for x in f[1:5]]


def until(fn, seconds=20):
    end = time.monotonic() + seconds
    while not fn():
        assert time.monotonic() < end, "timed out waiting for the condition"
        time.sleep(0.01)


def asleep(pid):
    """Return stat() once the process sleeps. A new or restored process is runnable until it has been
    scheduled.
    """
    until(lambda: stat(pid)[0] == "S")
    return stat(pid)


def unchanged(fn, change=None):
    """Verify that the result of fn() never changes. On "remedy", call change() first."""
    was = fn()
    while True:
        if (yield) == "remedy":
            change()
            was = fn()
        now = fn()
        if isinstance(was, dict):
            other = ["%s: %r, not %r" % (k, now.get(k), was[k]) for k in was if now.get(k) != was[k]]
            assert not other, "; ".join(other)
        same(now, was)


# ---- Processes ----


def alone():
    yield from unchanged(os.getpid)


def next_pid():
    """A new child does not get the PID of an earlier one."""
    def use():
        return os.waitpid(os.fork() or os._exit(0), 0)[0]

    while True:
        last = [use() for _ in range(20)][-1]
        yield
        now = use()
        assert now > last, "%d follows %d" % (now, last)


def highest_pids():
    """Children and a thread with PIDs that a restore would use for itself, and with the last one."""
    def use(pid):
        with open("/proc/sys/kernel/ns_last_pid", "w") as last:
            last.write(str(pid - 1))

    with open("/proc/sys/kernel/pid_max") as f:
        end = int(f.read())
    use(end - 1024)
    pids = [sleeper() for _ in range(8)]
    threading.Thread(target=time.sleep, args=[1e6], daemon=True).start()
    use(end - 1)
    pids.append(sleeper())
    same(pids[-1], end - 1)
    yield from unchanged(lambda: [asleep(pid) for pid in pids])


def children():
    r, w = os.pipe()
    pids = [sleeper() for _ in range(3)]
    n = 0
    while True:
        yield
        for p in pids:
            same(stat(p)[1], os.getpid(), "parent PID")
        os.kill(pids[0], signal.SIGTERM)
        same(os.waitpid(pids[0], 0), (pids[0], signal.SIGTERM))
        pids = pids[1:] + [sleeper()]


def session():
    child = sleeper(os.setsid)
    until(lambda: stat(child)[3] == child)
    yield from unchanged(lambda: asleep(child))


def orphan(*before):
    """Create a sleeping orphan. Its parent calls the `before` functions before it forks and exits."""
    r, w = os.pipe()
    parent = os.fork()
    if parent == 0:
        for fn in before:
            fn()
        os.write(w, b"%d" % sleeper())
        os._exit(0)
    os.waitpid(parent, 0)
    pid = int(os.read(r, 20))
    os.close(r)
    os.close(w)
    return pid


def daemon():
    """A double-forked daemon in its own session, whose leader has exited."""
    pid = orphan(os.setsid)
    until(lambda: stat(pid)[1] != os.getpid())
    yield from unchanged(lambda: asleep(pid))


def late_daemon():
    """Create the daemon only after a first migration, which took place without ssi-init."""
    yield
    yield from daemon()


def adopted():
    """A subreaper that adopts and reaps an orphan."""
    PR_SET_CHILD_SUBREAPER = 36
    call("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)

    while True:
        pid = orphan()
        until(lambda: stat(pid)[1] == os.getpid())
        yield
        same(stat(pid)[1], os.getpid(), "parent PID")
        os.kill(pid, signal.SIGTERM)
        same(os.waitpid(pid, 0), (pid, signal.SIGTERM))


def job():
    """A stopped child in its own process group."""
    child = sleeper(lambda: os.setpgid(0, 0))
    while True:
        until(lambda: stat(child)[2] == child)
        os.kill(child, signal.SIGSTOP)
        os.waitpid(child, os.WUNTRACED)
        yield
        same(stat(child)[0], "T", "process state")
        os.kill(child, signal.SIGCONT)
        until(lambda: stat(child)[0] == "S")


def continued():
    """Continued children, of which wait() has reported one. Nobody receives another SIGCHLD or SIGCONT."""
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD, signal.SIGCONT])
    r, w = os.pipe()

    def receive_sigcont():
        threading.Thread(target=time.sleep, args=(1000,), daemon=True).start()
        while True:
            os.write(w, b"x")
            signal.sigwait([signal.SIGCONT])

    def parent():
        children = [sleeper(receive_sigcont) for _ in range(2)]
        same(os.read(r, 1) + os.read(r, 1), b"xx")
        while True:
            for child in children:
                os.kill(child, signal.SIGSTOP)
                os.waitpid(child, os.WUNTRACED)
                os.kill(child, signal.SIGCONT)
                os.read(r, 1)
            os.waitpid(children[0], os.WCONTINUED)
            signal.sigtimedwait([signal.SIGCHLD], 0)
            theirs.send(b"ready")
            theirs.recv(1)
            for child in children:
                asleep(child)
            found = [os.waitpid(child, os.WCONTINUED | os.WUNTRACED | os.WNOHANG) for child in children]
            theirs.send(repr(([status for _, status in found], signal.sigpending(), select.select([r], [], [], 0)[0])).encode())

    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    theirs.settimeout(None)
    sleeper(parent)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    while True:
        same(ours.recv(100), b"ready")
        yield
        ours.send(b"?")
        same(ours.recv(100), b"([0, 65535], set(), [])", "reports, pending signals and further SIGCONT")


def zombie():
    while True:
        pid = os.fork()
        if pid == 0:
            os._exit(7)
        until(lambda: stat(pid)[0] == "Z")
        yield
        same(os.waitpid(pid, 0), (pid, 7 << 8))


def threads():
    ready = threading.Barrier(4)
    over = threading.Event()

    def run(i):
        libc.prctl(15, b"worker-%d" % i, 0, 0, 0)
        ready.wait()
        over.wait()

    for i in range(3):
        threading.Thread(target=run, args=(i,), daemon=True).start()
    ready.wait()

    def names():
        return sorted(open("/proc/self/task/%s/comm" % t).read() for t in os.listdir("/proc/self/task"))

    yield from unchanged(names)


def attributes():
    """Process attributes other than memory and files."""
    os.nice(3)
    os.umask(0o27)
    os.chdir("/usr/share")
    resource.setrlimit(resource.RLIMIT_CORE, (4096, 8192))
    libc.prctl(29, 123456, 0, 0, 0)  # PR_SET_TIMERSLACK
    libc.prctl(15, b"a name (x) 1", 0, 0, 0)
    libc.prctl(1, signal.SIGUSR2, 0, 0, 0)  # PR_SET_PDEATHSIG
    libc.prctl(38, 1, 0, 0, 0)  # PR_SET_NO_NEW_PRIVS
    with open("/proc/self/oom_score_adj", "w") as f:
        f.write("321")
    signal.signal(signal.SIGWINCH, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    libc.syscall(IOPRIO_SET, 1, 0, 2 << 13 | 5)

    def all():
        d = ctypes.c_int()
        libc.prctl(2, ctypes.byref(d), 0, 0, 0)
        found = {"nice": os.nice(0), "cwd": os.getcwd(), "death": d.value, "slack": libc.prctl(30, 0, 0, 0, 0),
                 "io": libc.syscall(IOPRIO_GET, 1, 0), "affinity": os.sched_getaffinity(0),
                 "dumpable": libc.prctl(3, 0, 0, 0, 0), "limits": [resource.getrlimit(i) for i in range(16)]}
        found["oom"] = open("/proc/self/oom_score_adj").read()
        for line in open("/proc/self/status"):
            key, value = line.split(":", 1)
            if key in ("Name", "Umask", "Pid", "PPid", "Uid", "Gid", "Groups", "SigBlk", "SigIgn", "SigCgt", "CapInh", "CapPrm",
                       "CapEff", "CapBnd", "CapAmb", "NoNewPrivs", "Seccomp", "THP_enabled"):
                found[key] = value.strip()
        return found

    yield from unchanged(all)


# ---- Signals and timers ----


def pending():
    """Pending signals, including real-time signals with values."""
    rt = signal.SIGRTMIN + 3
    signal.pthread_sigmask(signal.SIG_BLOCK, [rt, signal.SIGUSR1])

    def wait(sig):
        info = signal.sigtimedwait([sig], 0)
        assert info, "signal %d is gone" % sig

    while True:
        os.kill(os.getpid(), signal.SIGUSR1)
        for i in range(3):
            libc.sigqueue(os.getpid(), rt, ctypes.c_void_p(i))
        yield
        wait(signal.SIGUSR1)
        for i in range(3):
            wait(rt)


def timers():
    """An interval timer, a POSIX timer and a timerfd must all keep firing."""
    n = {"real": 0, "posix": 0}

    def count(sig, frame):
        n["real" if sig == signal.SIGALRM else "posix"] += 1

    signal.signal(signal.SIGALRM, count)
    signal.signal(signal.SIGRTMIN, count)
    signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
    event = struct.pack("QiiQ40x", 0, signal.SIGRTMIN, 0, 0)
    timer = ctypes.c_void_p()
    call("timer_create", 1, event, ctypes.byref(timer))
    call("timer_settime", timer, 0, struct.pack("qqqq", 0, 50000000, 0, 50000000), None)
    fd = call("timerfd_create", 1, os.O_NONBLOCK)
    call("timerfd_settime", fd, 0, struct.pack("qqqq", 0, 50000000, 0, 50000000), None)
    while True:
        yield
        before = dict(n)
        until(lambda: n["real"] > before["real"] + 1)
        until(lambda: n["posix"] > before["posix"] + 1)
        for _ in range(2):
            assert select.select([fd], [], [], 20)[0], "the timerfd does not fire"
            os.read(fd, 8)


# ---- Files ----


def deleted():
    """An open file that has been unlinked."""
    f = open("/run/state-deleted", "w+")
    f.write("precious" * 1000)
    f.flush()
    os.unlink("/run/state-deleted")
    f.seek(4)

    def look():
        return os.pread(f.fileno(), 10000, 0), os.lseek(f.fileno(), 0, os.SEEK_CUR), os.fstat(f.fileno()).st_nlink

    yield from unchanged(look)


def deleted_directory():
    os.mkdir("/tmp/state-gone")
    os.chdir("/tmp/state-gone")
    os.rmdir("/tmp/state-gone")
    yield from unchanged(lambda: os.fstat(os.open(".", os.O_PATH)).st_nlink)


def lock(where, take):
    f = open(where + "/state-lock", "a+")
    take(f.fileno())

    def info():
        return [line.split()[2:5] for line in open("/proc/self/fdinfo/%d" % f.fileno()) if line.startswith("lock:")]

    same(len(info()), 1, "locks")
    yield from unchanged(info, f.close)


def flock(kind):
    return lambda fd: fcntl.flock(fd, kind)


def posix(kind):
    return lambda fd: fcntl.lockf(fd, kind, 10, 5)


def ofd(kind):
    return lambda fd: fcntl.fcntl(fd, 37, struct.pack("hhqqi4x", kind, 0, 3, 0, 0))


def lock_flock():
    yield from lock("/run", flock(fcntl.LOCK_EX))


def lock_posix():
    yield from lock("/run", posix(fcntl.LOCK_EX))


def lock_ofd():
    yield from lock("/run", ofd(fcntl.F_WRLCK))


def held_shared(take):
    """Hold a lock on a file on shared storage."""
    f = open("/share/state-lock-%d" % os.getpid(), "a+")
    take(f.fileno())
    while True:
        if (yield) == "remedy":
            f.close()


def shared_flock():
    yield from held_shared(flock(fcntl.LOCK_EX))


def shared_posix():
    yield from held_shared(posix(fcntl.LOCK_EX))


def shared_ofd():
    yield from held_shared(ofd(fcntl.F_WRLCK))


def shared_read():
    yield from held_shared(flock(fcntl.LOCK_SH))


def lease():
    f = open("/run/state-lease", "w")
    f.close()
    f = open("/run/state-lease")
    told = 0
    try:
        fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    except OSError as e:
        told = e.errno
    assert told in (0, errno.EINVAL), told
    yield from unchanged(lambda: told)


def mounts():
    os.makedirs("/mnt/state", exist_ok=True)
    subprocess.check_call(["mount", "-t", "tmpfs", "state", "/mnt/state"])
    with open("/mnt/state/file", "w") as f:
        f.write("precious")
    while True:
        if (yield) == "remedy":
            subprocess.check_call(["umount", "/mnt/state"])


def binds():
    os.makedirs("/mnt/bound", exist_ok=True)
    subprocess.check_call(["mount", "--bind", "/usr", "/mnt/bound"])
    while True:
        if (yield) == "remedy":
            subprocess.check_call(["umount", "/mnt/bound"])


def memory():
    """Anonymous memory shared with a child, and a sealed, mapped memfd."""
    both = mmap.mmap(-1, 8192)
    fd = os.memfd_create("state", os.MFD_ALLOW_SEALING)
    os.write(fd, b"x" * 8192)
    mapped = mmap.mmap(fd, 8192)
    fcntl.fcntl(fd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK | fcntl.F_SEAL_GROW)

    def count():
        while True:
            both[0:8] = struct.pack("q", struct.unpack("q", both[0:8])[0] + 1)
            time.sleep(0.01)

    sleeper(count)
    while True:
        yield
        before = both[0:8]
        until(lambda: both[0:8] != before)
        mapped[0:3] = b"abc"
        same(os.pread(fd, 4, 0), b"abcx", "the memfd")
        same(fcntl.fcntl(fd, fcntl.F_GET_SEALS), fcntl.F_SEAL_SHRINK | fcntl.F_SEAL_GROW, "memfd seals")
        mapped[0:3] = b"xxx"


def watches():
    """epoll, inotify, an eventfd, a signalfd and a pidfd."""
    os.makedirs("/run/state-watched", exist_ok=True)
    ep = select.epoll()
    event = call("eventfd", 0, os.O_NONBLOCK)
    inotify = call("inotify_init1", os.O_NONBLOCK)
    call("inotify_add_watch", inotify, b"/run/state-watched", 0x100)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    sigfd = call("signalfd", -1, struct.pack("Q", 1 << signal.SIGUSR1 - 1).ljust(128, b"\0"), os.O_NONBLOCK)
    child = sleeper()
    pidfd = os.pidfd_open(child)
    for fd in (event, inotify, sigfd, pidfd):
        ep.register(fd, select.EPOLLIN)
    while True:
        yield
        if select.select([inotify], [], [], 0)[0]:  # a checkpoint has missed the changes since
            same(os.read(inotify, 4096), struct.pack("iIII", -1, 0x4000, 0, 0), "IN_Q_OVERFLOW")
        same(ep.poll(0), [], "events that are ready too early")
        os.write(event, struct.pack("Q", 5))
        same(ep.poll(20), [(event, select.EPOLLIN)])
        os.read(event, 8)
        with open("/run/state-watched/file", "w"):
            pass
        os.unlink("/run/state-watched/file")
        same(ep.poll(20), [(inotify, select.EPOLLIN)])
        os.read(inotify, 4096)
        os.kill(os.getpid(), signal.SIGUSR1)
        same(ep.poll(20), [(sigfd, select.EPOLLIN)])
        os.read(sigfd, 128)


# ---- Pipes, sockets and terminals ----


def pipes():
    """A full pipe, and a pipe with unread data whose write end is closed."""
    r, w = os.pipe2(os.O_NONBLOCK)
    sent = 0
    try:
        while True:
            sent += os.write(w, b"0123456789" * 100)
    except BlockingIOError:
        pass
    ended, other = os.pipe()
    os.write(other, b"rest")
    os.close(other)
    while True:
        yield
        got = b""
        try:
            while True:
                got += os.read(r, 65536)
        except BlockingIOError:
            pass
        same(len(got), sent, "bytes")
        os.write(w, got)
        if ended is not None:
            same(os.read(ended, 10), b"rest")
            same(os.read(ended, 10), b"")
            ended = None


def thousands():
    """More FIFOs and locked files than fit into one protocol message."""
    number, top = 5000, "/run/state-thousands"
    resource.setrlimit(resource.RLIMIT_NOFILE, (3 * number, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    os.makedirs(top)
    for i in range(number):
        os.mkfifo("%s/pipe%d" % (top, i))
    pipes = [os.open("%s/pipe%d" % (top, i), os.O_RDWR) for i in range(number)]
    files = ["%s/file%d" % (top, i) for i in range(number)]
    locked = [os.open(f, os.O_RDWR | os.O_CREAT) for f in files]
    for fd in locked:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    while True:
        if (yield) == "remedy":
            while len(pipes) > 1000:
                os.close(pipes.pop())
        for i, fd in enumerate(pipes):
            os.write(fd, b"%d" % i)
            same(os.read(fd, 10), b"%d" % i)
        for f in files:
            with open(f) as other:
                try:
                    fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    continue
            raise AssertionError("%s is not locked any more" % f)


def pairs():
    """UNIX socket pairs with unread data, including a file descriptor in flight."""
    stream, packets = socket.socketpair(), socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    while True:
        r, w = os.pipe()
        os.write(w, b"in the pipe")
        stream[0].sendall(b"bytes")
        packets[0].send(b"one")
        packets[0].send(b"two")
        socket.send_fds(packets[0], [b"three"], [r])
        os.close(r)
        os.close(w)
        yield
        same(stream[1].recv(100), b"bytes")
        same(packets[1].recv(100), b"one")
        same(packets[1].recv(100), b"two")
        data, fds, _, _ = socket.recv_fds(packets[1], 100, 1)
        same(data, b"three")
        same(os.read(fds[0], 100), b"in the pipe")
        os.close(fds[0])


def closed_pair():
    """Unread datagrams in a socket pair whose other end is closed."""
    while True:
        reader, writer = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        writer.send(b"one")
        writer.send(b"two")
        writer.close()
        yield
        reader.setblocking(False)
        same([reader.recv(9), reader.recv(9)], [b"one", b"two"])
        same(libc.send(reader.fileno(), b"x", 1, 0) and ctypes.get_errno(), errno.ECONNREFUSED, "the error of send()")


def senders():
    """Unread datagrams from the program's own unconnected sockets, which can be answered."""
    os.makedirs("/run/state-senders", exist_ok=True)
    names = [b"\0state-server", "/run/state-senders/client", b"\0state-client", None]
    if os.path.exists(names[1]):  # the case `many` leaves it behind
        os.unlink(names[1])
    server, *clients = socks = [socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in names]
    for s, name in zip(socks, names[:-1]):
        s.bind(name)
    while True:
        for i, client in enumerate(clients):
            client.sendto(b"request %d" % i, names[0])
        yield
        same(sorted((server.recvfrom(99) for _ in clients), key=lambda got: got[0]),
             [(b"request %d" % i, name) for i, name in enumerate(names[1:])])
        for client, name in zip(clients, names[1:-1]):
            server.sendto(b"reply", name)
            same(client.recv(99), b"reply")
        same(select.select([server], [], [], 0)[0], [], "duplicates")


def as_user(uid, fn):
    """Call fn with this effective UID, and with a GID and groups that are derived from it."""
    groups = os.getgroups()
    os.setgroups([uid + 2, uid + 3])
    os.setegid(uid + 1)
    os.seteuid(uid)
    try:
        return fn()
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(groups)


def peer(s):
    """Return the PID, UID, GID and groups of a UNIX socket's peer."""
    SO_PEERGROUPS = 59
    groups = array.array("I", s.getsockopt(socket.SOL_SOCKET, SO_PEERGROUPS, 64))
    return struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)) + tuple(groups)


def credentials():
    """The peers of connections and socket pairs, which are this process, a child, or a child that has exited."""
    SO_PEERPIDFD = 77
    name, socks = "\0state-credentials", {}
    server = socket.socket(socket.AF_UNIX)
    server.bind(name)
    as_user(1000, server.listen)

    def connect(uid):
        s = socket.socket(socket.AF_UNIX)
        as_user(uid, lambda: s.connect(name))
        return s

    def create(uid):
        made = [connect(uid), *as_user(uid, socket.socketpair)]
        socket.send_fds(theirs, [b"x"], [s.fileno() for s in made])

    ours, theirs = socket.socketpair()
    for kind, uid in ("live", 2000), ("exited", 3000):
        child = sleeper(lambda: create(uid), server.close)
        for i, fd in enumerate(socket.recv_fds(ours, 1, 3)[1]):
            socks[kind, i] = socket.socket(fileno=fd)
        socks[kind, "accepted"] = server.accept()[0]
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM, socket.SOCK_SEQPACKET:
        socks[kind, 0], socks[kind, 1] = as_user(4000, lambda: socket.socketpair(socket.AF_UNIX, kind))
        socks[kind, "closed"] = as_user(5000, lambda: socket.socketpair(socket.AF_UNIX, kind))[0]
    socks["own"], socks["own", "accepted"] = connect(0), server.accept()[0]
    unconnected = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)

    def look():
        found = {key: peer(s) for key, s in socks.items()}
        found["listener"] = peer(connect(0))[1:]
        server.accept()
        for kind in "live", "exited":
            socks[kind, 0].send(b"x")
            same(socks[kind, "accepted"].recv(9), b"x")
        pidfd = socks["live", "accepted"].getsockopt(socket.SOL_SOCKET, SO_PEERPIDFD)
        signal.pidfd_send_signal(pidfd, 0)
        os.close(pidfd)
        assert struct.unpack("3i", unconnected.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1], "the peer is root"
        return found

    yield from unchanged(look)


def unix():
    """A listening UNIX socket with a path, and a connected client."""
    os.makedirs("/run/state-unix", exist_ok=True)
    if os.path.exists("/run/state-unix/socket"):  # the case `more` leaves it behind
        os.unlink("/run/state-unix/socket")
    server = socket.socket(socket.AF_UNIX)
    server.bind("/run/state-unix/socket")
    server.listen()
    client = socket.socket(socket.AF_UNIX)
    client.connect("/run/state-unix/socket")
    accepted, _ = server.accept()
    while True:
        yield
        client.sendall(b"x")
        same(accepted.recv(10), b"x")
        again = socket.socket(socket.AF_UNIX)
        again.connect("/run/state-unix/socket")
        server.accept()[0].sendall(b"y")
        same(again.recv(10), b"y")


def terminal():
    """A session with a controlling terminal and a foreground process group, like a shell's."""
    pid, fd = pty.fork()
    if pid == 0:
        while True:
            line = os.read(0, 100)
            os.write(1, b"[" + line.strip() + b"]")
    termios.tcsetwinsize(fd, (33, 77))
    yield from unchanged(lambda: (typed(fd), termios.tcgetwinsize(fd), os.tcgetpgrp(fd) == pid, stat(pid)[2:4]))


def typed(fd):
    """Type a line into the terminal and return the output up to the closing bracket."""
    os.write(fd, b"x\n")
    got = b""
    while not got.endswith(b"]"):
        assert select.select([fd], [], [], 20)[0], "no terminal output after %r" % got
        got += os.read(fd, 100)
    return got


def pager():
    """A nested shell that reads /dev/tty and changes the foreground group. Its pty is not the first one."""
    other, unused = pty.openpty()
    pid, fd = pty.fork()
    if pid == 0:
        os.waitpid(sleeper(shell), 0)
        os._exit(1)
    os.close(other)
    os.close(unused)
    yield from unchanged(lambda: (typed(fd), os.tcgetpgrp(fd), os.tcgetpgrp(fd) != pid))


def shell():
    signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    os.setpgid(0, 0)
    tty = os.open("/dev/tty", os.O_RDWR)
    os.tcsetpgrp(tty, os.getpid())
    while True:
        line = os.read(tty, 100).strip()
        again = os.open("/dev/tty", os.O_RDWR)
        child = sleeper()
        os.setpgid(child, child)
        os.tcsetpgrp(again, child)
        same(os.tcgetpgrp(again), child, "foreground process group")
        os.tcsetpgrp(again, os.getpid())
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        os.write(again, b"[" + line + b"]")
        os.close(again)


def no_descriptors():
    r, w = os.pipe()
    child = sleeper(lambda: os.closerange(0, 1000))
    until(lambda: not os.listdir("/proc/%d/fd" % child))
    yield from unchanged(lambda: (asleep(child), os.listdir("/proc/%d/fd" % child)))


def tcp(state):
    """Return a listener and both ends of a loopback connection, after calling state() on the ends."""
    server = socket.create_server(("127.0.0.1", 0))
    client = socket.create_connection(server.getsockname())
    accepted, _ = server.accept()
    state(client, accepted)
    return server, client, accepted


def tcp_idle():
    server, client, accepted = tcp(lambda c, a: None)
    while True:
        yield
        client.sendall(b"there")
        same(accepted.recv(10), b"there")
        accepted.sendall(b"back")
        same(client.recv(10), b"back")


def tcp_queued():
    server, client, accepted = tcp(lambda c, a: None)
    while True:
        client.sendall(b"there" * 1000)
        accepted.sendall(b"back" * 1000)
        yield
        same(accepted.recv(5000, socket.MSG_WAITALL), b"there" * 1000)
        same(client.recv(4000, socket.MSG_WAITALL), b"back" * 1000)


def tcp_half_closed():
    def state(client, accepted):
        client.sendall(b"last")
        client.shutdown(socket.SHUT_WR)

    server, client, accepted = tcp(state)
    yield
    same(accepted.recv(10), b"last")
    while True:
        same(accepted.recv(10), b"")
        accepted.sendall(b"more")
        same(client.recv(10), b"more")
        yield


def tcp_waiting():
    """An established connection that is still in the accept queue."""
    server = socket.create_server(("127.0.0.1", 0))
    while True:
        client = socket.create_connection(server.getsockname())
        client.sendall(b"early")
        yield
        if TAKEOVER:
            same(client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), errno.ECONNRESET)
            client = socket.create_connection(server.getsockname())
            client.sendall(b"early")
        accepted, _ = server.accept()
        same(accepted.recv(10), b"early")


def udp():
    a, b = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    a.bind(("127.0.0.1", 0))
    b.bind(("127.0.0.1", 0))
    a.connect(b.getsockname())
    while True:
        a.send(b"one")
        a.send(b"two")
        yield
        if TAKEOVER:
            a.send(b"one")
            a.send(b"two")
        b.settimeout(20)
        same(b.recv(10), b"one")
        same(b.recv(10), b"two")


def groups():
    """Multicast memberships, one of them source-specific, on an interface whose index differs between
    nodes.
    """
    four = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    four.bind(("", 0))
    index = socket.if_nametoindex("eth0")
    four.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, struct.pack("=4s4si", socket.inet_aton("239.77.1.2"), b"", index))
    only = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    only.setsockopt(socket.IPPROTO_IP, 39, socket.inet_aton("232.77.1.2") + socket.inet_aton("10.77.0.1") + socket.inet_aton("10.77.0.250"))
    six = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    six.bind(("::", 0))
    six.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, socket.inet_pton(socket.AF_INET6, "ff05::1:77") + struct.pack("@I", index))

    def sources(s, address):
        """Return the filter mode and the number of sources (MCAST_MSFILTER)."""
        index = socket.if_nametoindex("eth0")
        what = struct.pack("@I4x", index) + struct.pack("=HH4s", socket.AF_INET, 0, socket.inet_aton(address)).ljust(128, b"\0")
        buf = ctypes.create_string_buffer(what + struct.pack("@II", 0, 0))
        size = ctypes.c_uint(len(buf) - 1)
        call("getsockopt", s.fileno(), socket.IPPROTO_IP, 48, buf, ctypes.byref(size))
        return struct.unpack_from("@II", buf, len(what))

    def look():
        index = socket.if_nametoindex("eth0")
        a = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        a.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, struct.pack("=4s4si", b"", b"", index))
        a.sendto(b"four", ("239.77.1.2", four.getsockname()[1]))
        b = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
        b.sendto(b"six", ("ff05::1:77", six.getsockname()[1], 0, index))
        for s in (four, six):
            s.settimeout(20)
        return four.recv(10), six.recv(10), sources(four, "239.77.1.2"), sources(only, "232.77.1.2")

    yield from unchanged(look)


# ---- Inter-process communication ----


def ipc():
    """System V shared memory, a semaphore and a message queue with one message."""
    shm = call("shmget", 0x5555, 4096, 0o1600)
    libc.shmat.restype = ctypes.c_void_p
    at = libc.shmat(shm, None, 0)
    ctypes.memmove(at, b"precious", 8)
    sem = call("semget", 0x5556, 1, 0o1600)
    call("semctl", sem, 0, 16, 3)
    queue = call("msgget", 0x5557, 0o1600)
    call("msgsnd", queue, struct.pack("q", 1) + b"message", 7, 0)

    def look():
        buf = ctypes.create_string_buffer(64)
        n = call("msgrcv", queue, buf, 50, 0, 0o4000)
        call("msgsnd", queue, buf, n, 0)
        return ctypes.string_at(at, 8), call("semctl", sem, 0, 12, 0), buf.raw[8:8 + n]

    yield from unchanged(look)


def posix_shm():
    fd = os.open("/dev/shm/state", os.O_RDWR | os.O_CREAT)
    os.write(fd, b"precious")
    yield from unchanged(lambda: (os.pread(fd, 10, 0), open("/dev/shm/state").read()))


# ---- Sandboxes ----


def sandbox(flags):
    told = libc.unshare(flags) and ctypes.get_errno()
    assert told in (0, errno.EPERM), told
    yield from unchanged(lambda: told)


def sandbox_network():
    yield from sandbox(0x40000000)


def sandbox_user():
    yield from sandbox(0x10000000)


def sandbox_ipc():
    """A child that tries to enter its own IPC namespace."""
    child = sleeper(lambda: libc.unshare(0x08000000))
    yield from unchanged(lambda: asleep(child))


# ---- Combinations, which save migrations. Together they have every case that is not refused. ----


def combined(*kinds):
    cases = [kind() for kind in kinds]
    for case in cases:
        next(case)
    while True:
        yield
        for case in cases:
            next(case)


def many():
    """The most revealing cases."""
    return combined(daemon, adopted, job, continued, pending, deleted_directory, lock_flock, terminal, pager, no_descriptors,
                    credentials, pairs, closed_pair, senders, udp, groups, ipc, sandbox_network)


def more():
    return combined(children, session, zombie, sandbox_user, sandbox_ipc, memory, watches, deleted, lock_posix, shared_read, lease,
                    pipes, unix, tcp_idle, tcp_queued, tcp_half_closed, tcp_waiting, posix_shm, threads)


def rest():
    """The cases that would disturb those of `many` and `more`."""
    return combined(alone, next_pid, late_daemon, lock_ofd, timers, attributes)


def become_child():
    """Continue in a child that has enough siblings to be a worker process."""
    for _ in range(4):
        sleeper()
    if os.fork():
        os.wait()
        sys.exit(1)


def main():
    if os.environ.get("STATES_IN_CHILD"):
        become_child()
    case = globals()[sys.argv[1].replace("-", "_")]()
    next(case)
    said, at = "", "%s/%s" % (DIR, sys.argv[1])
    while True:
        try:
            with open(at + ".ask") as f:
                ask = f.read().strip()
        except FileNotFoundError:
            ask = "ready"
        if ask and ask != said:
            said, answer = ask, "ok"
            try:
                if ask != "ready":
                    case.send(ask)
            except BaseException as e:
                answer = "%s: %s, in line %d" % (type(e).__name__, e, traceback.extract_tb(e.__traceback__)[-1].lineno)
            with open(at + ".new", "w") as f:
                f.write("%s %s\n" % (said, answer))
            os.rename(at + ".new", at + ".said")
        time.sleep(0.02)


main()
