# SPDX-License-Identifier: GPL-2.0
"""events.py [CASE...]: hold blocked calls, events, unread data and IPC objects, and verify them on request.

Each case is a generator that sets up its state, yields, and then verifies the state. The program sets up all
cases and prints "ready N". On SIGUSR1 it prints "failed CASE: ERROR" for each fault, and starts again.
"""
import ctypes, errno, fcntl, mmap, os, select, signal, socket, struct, sys, termios, threading, time, tty

libc = ctypes.CDLL(None, use_errno=True)
HOUR = 3600
NANOSLEEP, FUTEX = (35, 202) if os.uname().machine == "x86_64" else (101, 98)
OVERFLOW = struct.pack("iIII", -1, 0x4000, 0, 0)  # of inotify
CASES = []


def case(fn):
    CASES.append(fn)
    return fn


def call(name, *args):
    r = getattr(libc, name)(*args)
    if r < 0:
        raise OSError(ctypes.get_errno(), "%s: %s" % (name, os.strerror(ctypes.get_errno())))
    return r


def same(got, wanted, what="value"):
    assert got == wanted, "%s: %.200r, not %.200r" % (what, got, wanted)


def until(fn, what):
    end = time.monotonic() + 20
    while not fn():
        assert time.monotonic() < end, "timed out waiting until " + what
        time.sleep(0.005)


def readable(fd, seconds=0):
    return bool(select.select([fd], [], [], seconds)[0])


def state(tid):
    with open("/proc/%d/stat" % tid) as f:
        return f.read().rsplit(")", 1)[1].split()[0]


def timespec(seconds):
    return struct.pack("qq", int(seconds), int(seconds % 1 * 1e9))


def child(fn, stdout=1):
    pid = os.fork()
    if pid == 0:
        try:
            os.dup2(stdout, 1)
            os.closerange(3, 1000)
            fn()
        finally:
            os._exit(1)
    return pid


def reap(pid):
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)


# ---- Blocked calls ----


class Blocked(threading.Thread):
    """A thread in one call of the C library. `result` becomes (return value or -errno, seconds taken)."""

    def __init__(self, name, *args):
        super().__init__(daemon=True, name="%s%s" % (name, args[0] if name == "syscall" else ""))
        self.fn, self.args, self.result, self.began = getattr(libc, name), args, None, None
        self.start()
        until(lambda: self.result or (self.began and state(self.native_id) == "S"), "the call blocks")

    def run(self):
        self.began = time.monotonic()
        r = self.fn(*self.args)
        self.result = (r if r >= 0 else -ctypes.get_errno(), time.monotonic() - self.began)

    def interrupt(self):
        same(self.result, None, self.name)
        until(lambda: self.result or signal.pthread_kill(self.ident, signal.SIGUSR2), "a signal ends " + self.name)
        same(abs(self.result[0]), errno.EINTR, self.name)


def timed_calls(seconds, semaphore, epoll):
    """Start every call that has a timeout argument. Return the threads and their results at the timeout."""
    word, events, ms = ctypes.c_int(0), ctypes.create_string_buffer(16), int(seconds * 1000)
    down, nothing = struct.pack("Hhh", 0, -1, 0), bytes(128)
    return [(Blocked("nanosleep", timespec(seconds), None), 0),
            (Blocked("syscall", NANOSLEEP, timespec(seconds), None), 0),
            (Blocked("clock_nanosleep", time.CLOCK_BOOTTIME, 0, timespec(seconds), None), 0),
            (Blocked("poll", None, 0, ms), 0),
            (Blocked("syscall", FUTEX, ctypes.byref(word), 0, 0, timespec(seconds)), -errno.ETIMEDOUT),
            (Blocked("epoll_wait", epoll.fileno(), events, 1, ms), 0),
            (Blocked("epoll_pwait2", epoll.fileno(), events, 1, timespec(seconds), None), 0),
            (Blocked("semtimedop", semaphore, down, 1, timespec(seconds)), -errno.EAGAIN),
            (Blocked("sigtimedwait", nothing, None, timespec(seconds)), -errno.EAGAIN)]


@case
def calls_stay_blocked():
    semaphore, epoll, buffer = call("semget", 0, 1, 0o600), select.epoll(), ctypes.create_string_buffer(65536)
    ours, theirs = socket.socketpair()
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("")
    listener.listen()
    for sock in ours, listener:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timespec(HOUR))
    word = ctypes.c_int(0)
    threads = [thread for thread, _ in timed_calls(HOUR, semaphore, epoll)] + [
        Blocked("poll", None, 0, -1),
        Blocked("syscall", FUTEX, ctypes.byref(word), 9, 0, timespec(time.monotonic() + HOUR), None, -1),
        Blocked("epoll_wait", epoll.fileno(), buffer, 1, -1),
        Blocked("semop", semaphore, struct.pack("Hhh", 0, -1, 0), 1),
        Blocked("sigwaitinfo", bytes(128), None),
        Blocked("recv", ours.fileno(), buffer, 1, 0),
        Blocked("accept", listener.fileno(), None, None)]
    yield
    same([t.name for t in threads if t.result], [], "calls that returned")
    for thread in threads:
        thread.interrupt()
    call("semctl", semaphore, 0, 0)


@case
def calls_end_at_their_timeout():
    semaphore, epoll = call("semget", 0, 1, 0o600), select.epoll()
    threads = timed_calls(2, semaphore, epoll)
    yield
    for thread, wanted in threads:
        until(lambda: thread.result, thread.name + " returns")
        same((thread.result[0], thread.result[1] >= 2), (wanted, True), thread.name)
    call("semctl", semaphore, 0, 0)


@case
def time_already_waited_counts():
    left, epoll, events = ctypes.create_string_buffer(16), select.epoll(), ctypes.create_string_buffer(16)
    sleeper = Blocked("nanosleep", timespec(HOUR), left)
    waiter = Blocked("epoll_wait", epoll.fileno(), events, 1, HOUR * 1000)
    time.sleep(0.3)
    yield
    until(lambda: waiter.result or state(waiter.native_id) == "S", "epoll_wait blocks")
    with open("/proc/%d/syscall" % waiter.native_id) as f:
        assert int(f.read().split()[4], 16) <= HOUR * 1000 - 250, "epoll_wait waits the whole hour again"
    waiter.interrupt()
    sleeper.interrupt()
    seconds, ns = struct.unpack("qq", left)
    assert HOUR / 2 < seconds + ns / 1e9 <= HOUR - 0.25, "nanosleep has %d s left" % seconds


@case
def main_thread_sleeps():
    """CRIU runs its own code in the main thread, which destroys the restart block."""
    pid = child(lambda: libc.sleep(HOUR))
    until(lambda: state(pid) == "S", "the child sleeps")
    yield
    same(os.waitpid(pid, os.WNOHANG), (0, 0), "exited child")
    reap(pid)


# ---- Timers ----


@case
def one_shot_timers_expire_during_the_dump():
    """Each timer is armed again only when it fires, so one lost signal stops it. Their delays differ, so that some
    expire while CRIU copies the child's memory. Slot 0 is alarm().
    """
    slots, signo = 200, signal.SIGRTMIN + 5
    step = int(os.environ.get("TIMER_STEP_MS") or 2) / 1000
    fired = mmap.mmap(-1, slots)

    def chains():
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM, signo])
        ballast, timers = b"x" * (8 << 20), [ctypes.c_void_p() for _ in range(slots)]
        signals, info = struct.pack("Q120x", 1 << signal.SIGALRM - 1 | 1 << signo - 1), ctypes.create_string_buffer(128)

        def arm(slot):
            delay = step * slot or 0.05
            if slot:
                call("timer_settime", timers[slot], 0, timespec(0) + timespec(delay), None)
            else:
                signal.setitimer(signal.ITIMER_REAL, delay)

        for slot, timer in enumerate(timers):
            call("timer_create", time.CLOCK_MONOTONIC, struct.pack("QiiQ40x", slot, signo, 0, 0), ctypes.byref(timer))
            arm(slot)
        while True:
            posix = call("sigwaitinfo", signals, info) == signo
            slot = struct.unpack_from("i", info, 24)[0] if posix else 0
            fired[slot] = 1
            arm(slot)

    pid = child(chains)
    until(lambda: all(fired[:]), "all timers fire")
    yield
    for _ in range(2):
        fired[:] = bytes(slots)
        until(lambda: all(fired[:]), "all timers fire again")
    reap(pid)


@case
def disarmed_cpu_timer():
    signal.setitimer(signal.ITIMER_VIRTUAL, 0, HOUR)
    yield
    same(signal.setitimer(signal.ITIMER_VIRTUAL, 0)[0], 0, "remaining time")


def timerfd(clock, flags, value, interval=0):
    fd = call("timerfd_create", clock, os.O_NONBLOCK)
    call("timerfd_settime", fd, flags, timespec(interval) + timespec(value), None)
    return fd


def timer_left(fd):
    now = ctypes.create_string_buffer(32)
    call("timerfd_gettime", fd, now)
    return struct.unpack("qqqq", now)[2] + struct.unpack("qqqq", now)[3] / 1e9


@case
def timerfds():
    spent, unread = timerfd(time.CLOCK_MONOTONIC, 1, 1e-6), timerfd(time.CLOCK_REALTIME, 1, 1)
    periodic = timerfd(time.CLOCK_MONOTONIC, 0, 1e-6, HOUR)
    assert readable(spent, 20) and os.read(spent, 8) and readable(unread, 20) and readable(periodic, 20)
    deadlines = {clock: time.clock_gettime(clock) + HOUR for clock in (time.CLOCK_REALTIME, time.CLOCK_MONOTONIC)}
    armed = {clock: timerfd(clock, 1, at) for clock, at in deadlines.items()}
    yield
    assert not readable(spent), "a timer that had fired has fired again"
    same([os.read(fd, 8) for fd in (unread, periodic)], [struct.pack("Q", 1)] * 2, "expirations")
    assert timer_left(periodic) > HOUR / 2, "the periodic timer is not armed"
    for clock, fd in armed.items():
        early = deadlines[clock] - timer_left(fd) - time.clock_gettime(clock)
        assert early < 0.001, "the timer on clock %d is %.3f s early" % (clock, early)
    for fd in (spent, unread, periodic, *armed.values()):
        os.close(fd)


# ---- Events ----


@case
def eventfd_counter():
    fd = os.eventfd(0, os.EFD_NONBLOCK)
    os.eventfd_write(fd, 2**64 - 2)
    yield
    same(os.eventfd_read(fd), 2**64 - 2)
    os.close(fd)


@case
def eventfd_semaphore():
    fds = [os.eventfd(count, os.EFD_NONBLOCK | os.EFD_SEMAPHORE) for count in (0, 2)]
    yield
    same([os.eventfd_read(fds[1]), os.eventfd_read(fds[1]), readable(fds[1]), readable(fds[0])], [1, 1, False, False])
    for fd in fds:
        os.close(fd)


@case
def epoll_edges():
    """An edge that the program has received does not repeat, and one that it has not is kept."""
    idle, busy, (ours, theirs), (r, w) = select.epoll(), select.epoll(), socket.socketpair(), os.pipe()
    os.write(w, b"x")
    for epoll in idle, busy:
        epoll.register(ours, select.EPOLLIN | select.EPOLLOUT | select.EPOLLET)
        epoll.register(r, select.EPOLLIN | select.EPOLLET)
    same(len(idle.poll(0)), 2)
    yield
    same((idle.poll(0), len(busy.poll(0))), ([], 2), "events")
    theirs.send(b"x")
    same([fd for fd, _ in idle.poll(0)], [ours.fileno()], "new edges")
    os.close(r)
    os.close(w)


@case
def epoll_one_shot():
    """Entries that have fired stay silent, also after a later hang-up. Armed entries still fire."""
    epoll, pairs, (r, w) = select.epoll(), [socket.socketpair() for _ in range(6)], os.pipe()
    fired, armed = [pairs[1][0].fileno(), pairs[3][0].fileno(), r], [pairs[i][0].fileno() for i in (0, 2, 4, 5)]
    for ours, theirs in pairs:
        theirs.send(b"x")
    os.write(w, b"x")
    pairs[1][1].close()
    for fd in fired:
        epoll.register(fd, select.EPOLLIN | select.EPOLLONESHOT)
    same(len(epoll.poll(0)), 3)
    os.read(r, 1)
    for fd in armed:
        epoll.register(fd, select.EPOLLIN | select.EPOLLONESHOT)
    yield
    pairs[3][1].close()
    assert not readable(r), "the pipe is not empty"
    os.close(w)
    same(sorted(fd for fd, _ in epoll.poll(0)), armed, "events")
    for fd in fired:
        epoll.modify(fd, select.EPOLLIN | select.EPOLLONESHOT)
    same(sorted(fd for fd, _ in epoll.poll(0)), sorted(fired), "events after rearming")
    os.close(r)


@case
def epoll_numbers():
    """Entries keep the numbers with which they were added: a child's, a closed one, and that of the instance itself."""
    poll, (r, w), (ask, asked) = select.epoll(), os.pipe(), os.pipe()
    poll.register(r, select.EPOLLIN)
    pid = os.fork()
    if pid == 0:
        poll.register(os.dup2(r, 700), select.EPOLLIN)
        [libc.close(fd) for fd in range(3, 700) if fd not in (poll.fileno(), ask)]
        os.read(ask, 1)
        os._exit(-libc.epoll_ctl(poll.fileno(), 2, 700, None))
    poll.register(os.dup2(w, 701), select.EPOLLOUT | select.EPOLLONESHOT)
    os.close(701)
    same(poll.poll(0), [(701, select.EPOLLOUT)])
    other = os.dup(poll.fileno())
    os.dup2(w, poll.fileno())
    call("epoll_ctl", other, 1, poll.fileno(), struct.pack("QQ", 0, 0))
    os.dup2(other, poll.fileno())

    def entries():
        with open("/proc/self/fdinfo/%d" % other) as f:
            return sorted(line.split()[1:6:2] for line in f if line.startswith("tfd"))

    until(lambda: len(entries()) == 4, "the child has added its entry")
    before = entries()
    yield
    after = entries()
    os.write(asked, b"x")
    same(os.waitpid(pid, 0)[1], 0, "the status of EPOLL_CTL_DEL in the child")
    same(after, before, "entries")
    for fd in r, w, ask, asked, other:
        os.close(fd)


@case
def epoll_busy_polling():
    poll, params = select.epoll(), struct.pack("IHBB", 50, 8, 1, 0)
    is_supported = libc.ioctl(poll.fileno(), 0x40088A01, params) == 0  # from Linux 6.9
    yield
    assert not is_supported or fcntl.ioctl(poll, 0x80088A02, bytes(8)) == params


def continues(use, count=70):
    """The numbers that use() takes and releases do not start again. The default passes a cycle of System V indexes."""
    last = [use() for _ in range(count)][-1]
    yield
    now = use()
    assert now > last, "%d follows %d" % (now, last)


@case
def pids_continue():
    def use():
        return os.waitpid(os.fork() or os._exit(0), 0)[0]

    return continues(use)


@case
def watch_numbers_continue():
    fd = call("inotify_init1", 0)

    def use():
        assert not readable(fd), "an event without a watch"
        watch = call("inotify_add_watch", fd, b"/", 4)
        call("inotify_rm_watch", fd, watch)
        os.read(fd, 16)
        return watch

    yield from continues(use)
    os.close(fd)


@case
def timer_ids_continue():
    def use():
        timer = ctypes.c_void_p()
        call("timer_create", time.CLOCK_MONOTONIC, None, ctypes.byref(timer))
        call("timer_delete", timer)
        return timer.value or 0

    return continues(use, 50)  # four rounds must stay below 256 timers, the limit before Linux 6.15


@case
def sysv_ids_continue():
    def use(get, remove, *args):
        number = call(get, 0, *args, 0o600)
        call(remove, number, 0, 0, 0)
        return number

    kinds = [continues(lambda kind=kind: use(*kind)) for kind in (("shmget", "shmctl", 1), ("semget", "semctl", 1), ("msgget", "msgctl"))]
    [next(kind) for kind in kinds]
    yield
    [next(kind, None) for kind in kinds]


@case
def proc_files_of_descriptors():
    """Files in /proc that name a higher descriptor, a closed one and a mapping."""
    os.dup2(os.dup2(os.open("/etc/passwd", os.O_RDONLY), 710), 711)
    os.lseek(710, 5, os.SEEK_SET)
    region = mmap.mmap(710, 1, mmap.MAP_PRIVATE)
    start = ctypes.addressof(ctypes.c_char.from_buffer(region))
    infos = [os.open("/proc/%s/fdinfo/%d" % name, os.O_RDONLY) for name in (("self", 710), ("thread-self", 710), ("self", 711))]
    links = [os.open("/proc/self/" + name, os.O_PATH | os.O_NOFOLLOW)
             for name in ("fd/710", "map_files/%x-%x" % (start, start + mmap.PAGESIZE))]
    os.close(711)
    same(os.read(infos[0], 4), b"pos:")
    yield
    same(libc.fcntl(711, fcntl.F_GETFD), -1, "the closed descriptor")
    os.dup2(710, 711)
    same([os.read(fd, 7)[:size] for fd, size in zip(infos, (3, 7, 7))], [b"\t5\n", b"pos:\t5\n", b"pos:\t5\n"])
    same([os.readlink("", dir_fd=fd) for fd in links], ["/etc/passwd"] * 2)
    for fd in *infos, *links, 710, 711:
        os.close(fd)


@case
def stopped_children():
    """A stop is reported exactly once, whether the parent has waited for it or not."""
    told, tell = os.pipe()

    def threaded():
        threading.Thread(target=time.sleep, args=(HOUR,)).start()
        os.kill(os.getpid(), signal.SIGSTOP)

    def parent():
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD, signal.SIGUSR1])
        reported, unreported = child(threaded), child(threaded)
        os.waitpid(reported, os.WUNTRACED)
        os.waitid(os.P_PID, unreported, os.WSTOPPED | os.WNOWAIT)
        while signal.sigtimedwait([signal.SIGCHLD], 0.2):
            pass
        os.write(1, b"ready")
        signal.sigwait([signal.SIGUSR1])
        found = [os.waitpid(pid, os.WUNTRACED | os.WNOHANG)[0] == pid for pid in (reported, unreported)]
        found += [signal.SIGCHLD in signal.sigpending(), state(reported), state(unreported)]
        reap(reported)
        reap(unreported)
        os.write(1, repr(found).encode())

    pid = child(parent, stdout=tell)
    os.close(tell)
    os.read(told, 100)
    yield
    os.kill(pid, signal.SIGUSR1)
    found = os.read(told, 100).decode()
    os.close(told)
    reap(pid)
    same(found, repr([False, True, False, "T", "T"]), "reports, SIGCHLD and states")


@case
def inotify_unread():
    os.makedirs("/run/events-spool", exist_ok=True)
    busy, idle = call("inotify_init1", os.O_NONBLOCK), call("inotify_init1", os.O_NONBLOCK)
    call("inotify_add_watch", busy, b"/run/events-spool", 0x100)
    call("inotify_add_watch", idle, b"/run/events-spool", 0x200)
    open("/run/events-spool/job", "w").close()
    yield
    if os.path.exists("/share/saved"):
        same(os.read(idle, 4096), OVERFLOW, "the event after a checkpoint")
    assert not readable(idle), "an event from nowhere"
    os.unlink("/run/events-spool/job")
    events = os.read(busy, 4096)
    assert events.startswith(OVERFLOW) or b"job" in events, events[:64]
    assert readable(idle), "the watch is gone"
    os.close(busy)
    os.close(idle)


# ---- Terminals ----


def read_all(fd):
    got = []
    try:
        while readable(fd) and len(got) < 1000:
            got.append(os.read(fd, 65536))
    except OSError as e:
        same(e.errno, errno.EIO)
    return got


@case
def terminal_lines():
    """Typed-ahead lines, an end of file, a quoted ^C and half a line, with their echo still unread."""
    def typed():
        master, slave = os.openpty()
        os.write(slave, b"prompt\n")
        os.write(master, b"one\ntwo\x04\x04\x16\x03\npasz")
        until(lambda: struct.unpack("i", fcntl.ioctl(master, termios.FIONREAD, bytes(4)))[0] >= 24, "the echo")
        return master, slave

    def finish(master, slave):
        os.write(master, b"\x7fsword\n")
        lines = [os.read(slave, 100) if readable(slave, 5) else None for _ in range(5)]
        result = lines, b"".join(read_all(master)), os.get_blocking(master), os.get_blocking(slave)
        os.close(master)
        os.close(slave)
        return result

    wanted, ends = finish(*typed()), typed()
    yield
    same(finish(*ends), wanted)


@case
def terminal_raw():
    master, slave = os.openpty()
    tty.setraw(slave)
    mode, data = termios.tcgetattr(slave), bytes(range(256)) * 24
    fcntl.ioctl(master, termios.TIOCPKT, struct.pack("i", 1))
    os.write(master, data)
    os.write(slave, b"output")
    yield
    same(b"".join(read_all(slave)) == data, True, "the input is intact")
    same([packet for packet in read_all(master) if len(packet) > 1], [b"\0output"], "packets")
    same(termios.tcgetattr(slave), mode)
    os.close(master)
    os.close(slave)


@case
def terminals_that_are_full():
    """The capacity of a terminal depends on the sizes of the writes."""
    ends = []
    for size in 1, 100, 256, 1000, 1792, 1793, 3584, 65536:
        master, slave = os.openpty()
        tty.setraw(slave)
        for writer, reader in (master, slave), (slave, master):
            os.set_blocking(writer, False)
            sent = b""
            while select.select([], [writer], [], 0.02)[1]:
                data = os.urandom(size)
                sent += data[:max(libc.write(writer, data, size), 0)]
            ends.append((size, reader, sent))
    termios.tcflow(slave, termios.TCOOFF)
    yield
    got = [(size, b"".join(read_all(reader)), sent) for size, reader, sent in ends]
    for _, reader, _ in ends:
        os.close(reader)
    same([(size, len(data), len(sent)) for size, data, sent in got if data != sent], [], "write size, bytes read and written")


@case
def terminal_output_of_exited_program():
    master, slave = os.openpty()
    os.write(slave, b"last words\n")
    os.close(slave)
    yield
    same(read_all(master), [b"last words\r\n"])
    os.close(master)


# ---- IPC objects ----


@case
def sysv_status():
    segment, used, unused = call("shmget", 0, 4096, 0o600), call("semget", 0, 1, 0o600), call("semget", 0, 1, 0o600)
    call("shmctl", segment, 11, None)  # SHM_LOCK
    call("semop", used, struct.pack("Hhh", 0, 2, 0), 1)

    def field(kind, ident, name):
        names, *rows = map(str.split, open("/proc/sysvipc/" + kind))
        return next(row[names.index(name)] for row in rows if int(row[1]) == ident)

    yield
    same(field("shm", segment, "perms"), "2600", "mode")
    same([field("sem", i, "otime") != "0" for i in (used, unused)], [True, False], "sem_otime is set")
    same(call("semctl", used, 0, 12), 2)  # GETVAL
    call("shmctl", segment, 0, None)
    call("semctl", used, 0, 0)
    call("semctl", unused, 0, 0)


@case
def closed_message_queue():
    queue = call("mq_open", b"/jobs", os.O_RDWR | os.O_CREAT, 0o640, struct.pack("8q", 0, 5, 32, 0, 0, 0, 0, 0))
    os.fchown(queue, 12, 34)
    for text, priority in (b"first", 1), (b"", 1), (b"\xff\0urgent", 9):
        call("mq_send", queue, text, len(text), priority)
    os.close(queue)
    yield
    queue, text, priority = call("mq_open", b"/jobs", os.O_RDWR | os.O_NONBLOCK), bytearray(32), ctypes.c_int()
    attr, st, got = ctypes.create_string_buffer(64), os.fstat(queue), []
    call("mq_getattr", queue, attr)
    while (n := libc.mq_receive(queue, (ctypes.c_char * 32).from_buffer(text), 32, ctypes.byref(priority))) >= 0:
        got.append((bytes(text[:n]), priority.value))
    os.close(queue)
    call("mq_unlink", b"/jobs")
    same(got, [(b"\xff\0urgent", 9), (b"first", 1), (b"", 1)])
    same((struct.unpack("8q", attr)[1:3], st.st_mode & 0o777, st.st_uid, st.st_gid), ((5, 32), 0o640, 12, 34))


@case
def open_message_queues():
    """A named queue that is open twice, and an unlinked one with a blocked receiver."""
    attr, text = struct.pack("8q", 0, 3, 16, 0, 0, 0, 0, 0), ctypes.create_string_buffer(16)
    writer = call("mq_open", b"/named", os.O_WRONLY | os.O_CREAT, 0o600, attr)
    reader = call("mq_open", b"/named", os.O_RDONLY | os.O_NONBLOCK)
    unlinked = call("mq_open", b"/unlinked", os.O_RDWR | os.O_CREAT, 0o600, attr)
    call("mq_unlink", b"/unlinked")
    call("mq_send", writer, b"kept", 4, 0)
    receiver = Blocked("mq_receive", unlinked, ctypes.create_string_buffer(16), 16, None)
    yield
    call("mq_unlink", b"/named")
    call("mq_send", writer, b"new", 3, 0)
    call("mq_send", unlinked, b"hello", 5, 0)
    until(lambda: receiver.result, "the receiver wakes")
    sizes = [libc.mq_receive(reader, text, 16, None) for _ in range(3)]
    same((sizes, receiver.result[0], os.fstat(unlinked).st_nlink), ([4, 3, -1], 5, 0))
    for fd in writer, reader, unlinked:
        os.close(fd)


@case
def removed_segment():
    """A segment that was removed while attached stays marked for destruction."""
    segment, libc.shmat.restype = call("shmget", 0, 4096, 0o600), ctypes.c_void_p
    at = ctypes.c_void_p(libc.shmat(segment, None, 0))
    call("shmctl", segment, 0, None)
    yield
    status = ctypes.create_string_buffer(200)
    call("shmctl", segment, 2, status)  # IPC_STAT
    call("shmdt", at)
    same(struct.unpack_from("H", status, 20)[0], 0o1600, "mode")


# ---- Attributes of descriptors ----


@case
def descriptor_attributes():
    """Every fcntl() that reads something, and the position, on every kind of descriptor."""
    sleeper = child(signal.pause)
    fds = dict(zip(("pipe", "pipe writer", "pty", "pty slave"), os.pipe() + os.openpty()))
    fds.update(file=os.open("/share/events.py", os.O_RDONLY | os.O_NOATIME), log=os.open("/share/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC),
               path=os.open("/share/events.py", os.O_PATH), directory=os.open("/usr/bin", os.O_RDONLY), null=os.open("/dev/null", os.O_RDWR),
               memfd=os.memfd_create("sealed", os.MFD_ALLOW_SEALING), eventfd=os.eventfd(1), epoll=call("epoll_create1", 0),
               timerfd=call("timerfd_create", time.CLOCK_BOOTTIME, 0), inotify=call("inotify_init"), pidfd=os.pidfd_open(sleeper),
               signalfd=call("signalfd", -1, struct.pack("Q120x", 1 << 40), 0))
    os.write(fds["memfd"], b"contents")
    os.fchmod(fds["memfd"], 0o640)
    fcntl.fcntl(fds["memfd"], fcntl.F_ADD_SEALS, fcntl.F_SEAL_GROW | fcntl.F_SEAL_WRITE | fcntl.F_SEAL_SEAL)
    fcntl.fcntl(fds["pipe"], fcntl.F_SETPIPE_SZ, 1 << 18)
    os.read(fds["file"], 7)
    while call("getdents64", fds["directory"], ctypes.create_string_buffer(4096), 4096):
        pass
    for i, (name, fd) in enumerate(fds.items()):
        os.set_inheritable(fd, i % 2) if name != "path" else None
        if name not in ("path", "directory"):  # a directory's owner stands for F_NOTIFY
            fcntl.fcntl(fd, fcntl.F_SETSIG, signal.SIGWINCH)
            fcntl.fcntl(fd, 15, struct.pack("ii", i % 2, os.getpid()))  # F_SETOWN_EX
            fcntl.fcntl(fd, fcntl.F_SETFL, fcntl.fcntl(fd, fcntl.F_GETFL) | os.O_NONBLOCK | os.O_ASYNC)

    def look():
        found = {}
        for name, fd in fds.items():
            for query in "F_GETFD", "F_GETFL", "F_GETSIG", "F_GETPIPE_SZ", "F_GET_SEALS":
                found[name, query] = libc.fcntl(fd, getattr(fcntl, query))
            found[name, "F_GETFL"] &= ~0o100000  # O_LARGEFILE has no effect on 64-bit systems
            owner = ctypes.create_string_buffer(8)
            found[name, "F_GETOWN_EX"] = libc.fcntl(fd, 16, owner), owner.raw
            with open("/proc/self/fdinfo/%d" % fd) as f:
                found[name, "fdinfo"] = [l for l in f if l.startswith(("pos", "sigmask", "Pid", "clockid"))]
        found["memfd", "contents"] = os.pread(fds["memfd"], 100, 0), os.fstat(fds["memfd"]).st_mode
        return found

    before = look()
    yield
    after = look()
    for fd in fds.values():
        os.close(fd)
    reap(sleeper)
    changed = ["%s %s: %r, not %r" % (*key, after[key], was) for key, was in before.items() if after[key] != was]
    assert not changed, "; ".join(changed)


@case
def pipe_owner():
    r, w = os.pipe()
    os.fchown(r, 1, 2)
    os.fchmod(r, 0o640)
    yield
    st = os.fstat(w)
    same((st.st_uid, st.st_gid, st.st_mode & 0o777), (1, 2, 0o640))
    os.close(r)
    os.close(w)


def reopen(fd, flags):
    return os.open("/proc/self/fd/%d" % fd, flags)


def unlinked_fifo(name):
    os.mkfifo("/tmp/" + name)
    reader = os.open("/tmp/" + name, os.O_RDONLY | os.O_NONBLOCK)
    os.unlink("/tmp/" + name)
    return reader


@case
def pipe_with_both_ends():
    """One such descriptor is the only one of its pipe, and another is in an unread message."""
    ends = os.pipe() + os.pipe()
    alone, sent = reopen(ends[0], os.O_RDWR | os.O_NONBLOCK), reopen(ends[2], os.O_RDWR)
    fcntl.fcntl(alone, fcntl.F_SETSIG, signal.SIGWINCH)
    a, b = socket.socketpair()
    socket.send_fds(a, [b"x"], [sent])
    os.write(alone, b"before")
    for fd in *ends, sent:
        os.close(fd)
    yield
    received = socket.recv_fds(b, 1, 1)[1][0]
    same((os.read(alone, 9), os.get_blocking(alone), os.get_blocking(received)), (b"before", False, True))
    same(fcntl.fcntl(alone, fcntl.F_GETSIG), signal.SIGWINCH)
    for fd in alone, received:
        assert not readable(fd), "the pipe has ended"
        os.write(fd, b"after")
        same(os.read(fd, 9), b"after")
        os.close(fd)


@case
def fifo_before_and_after_its_writer():
    waiting, ended = unlinked_fifo("waiting"), unlinked_fifo("ended")
    os.close(reopen(ended, os.O_WRONLY))
    yield
    same((readable(waiting), readable(ended)), (False, True), "the hang-ups")
    os.close(reopen(waiting, os.O_WRONLY))
    assert readable(waiting), "the first writer has left no hang-up"
    os.close(waiting)
    os.close(ended)


@case
def pipes_between_two_readers():
    writers = []
    for reader, *rest in os.pipe(), [unlinked_fifo("unread")]:
        writers.append([reopen(reader, os.O_WRONLY), reopen(reader, os.O_WRONLY)])
        fcntl.fcntl(reader, fcntl.F_SETPIPE_SZ, 1 << 17)
        os.write(writers[-1][0], b"x" * 100000)
        for fd in reader, *rest:
            os.close(fd)
    yield
    for pair in writers:
        reader = reopen(pair[0], os.O_RDONLY | os.O_NONBLOCK)
        same((fcntl.fcntl(reader, fcntl.F_GETPIPE_SZ), len(os.read(reader, 1 << 20))), (1 << 17, 100000))
        for fd in reader, *pair:
            os.close(fd)


@case
def signal_driven_io():
    """O_ASYNC still sends signals, on a pipe, a named pipe and a terminal."""
    os.mkfifo("/tmp/events-fifo")
    fifo = os.open("/tmp/events-fifo", os.O_RDWR)
    pairs = [os.pipe(), (fifo, os.dup(fifo)), os.openpty(), os.openpty()[::-1]]
    for i, (r, _) in enumerate(pairs):
        fcntl.fcntl(r, fcntl.F_SETOWN, os.getpid())
        fcntl.fcntl(r, fcntl.F_SETSIG, signal.SIGRTMIN + i)
        fcntl.fcntl(r, fcntl.F_SETFL, os.O_ASYNC)
    yield
    os.unlink("/tmp/events-fifo")
    got = []
    for i, (r, w) in enumerate(pairs):
        os.write(w, b"x\n")
        info = ctypes.create_string_buffer(128)
        libc.sigtimedwait(struct.pack("Q120x", 1 << signal.SIGRTMIN + i - 1), info, timespec(5))
        got.append(struct.unpack_from("i", info, 24)[0])
        os.close(r)
        os.close(w)
        while signal.sigtimedwait([signal.SIGRTMIN + i], 0):
            pass
    same(got, [r for r, _ in pairs], "si_fd")


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, *range(signal.SIGRTMIN, signal.SIGRTMIN + 4)])
    signal.signal(signal.SIGUSR2, lambda *_: None)
    ballast = b"x" * (int(os.environ.get("BALLAST_MB", 0)) << 20)  # makes a migration pre-copy memory
    for number in range(1, 100):
        running = [(fn.__name__, fn()) for fn in CASES if fn.__name__ in sys.argv[1:] or not sys.argv[1:]]
        for _, steps in running:
            next(steps)
        print("ready", number, flush=True)
        signal.sigwait([signal.SIGUSR1])
        for name, steps in running:
            try:
                next(steps, None)
            except Exception as e:
                print("failed %s: %s: %s" % (name, type(e).__name__, e), flush=True)


main()
