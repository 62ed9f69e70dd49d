# SPDX-License-Identifier: GPL-2.0
"""obstacles.py CASE: enter a state from obstacles.table, and verify it on request.

A case is a generator that yields once its state is set up. SIGUSR1 resumes it, and the program then prints
"verified N". If the case is refused, it yields the function that applies the remedy, which SIGUSR2 calls.
"""
import ctypes, errno, fcntl, mmap, os, resource, select, signal, socket, struct, sys, tempfile, termios, threading, time

libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
IN_ATTRIB, IN_DONT_FOLLOW = 4, 0x2000000
VIP = "10.77.0.100"
CLIENTS = 40


def call(name, *args):
    result = getattr(libc, name)(*args)
    if result < 0:
        raise OSError(ctypes.get_errno(), name)
    return result


def fails_with(number, function, *args):
    try:
        function(*args)
    except OSError as e:
        return e.errno == number
    return False


def until(condition):
    while not condition():
        time.sleep(0.01)


def idle(remedy=None):
    while True:
        yield remedy


def closing(*fds):
    return idle(lambda: [os.close(fd) for fd in fds])


def unchanged(read):
    expected = read()
    while True:
        yield
        assert read() == expected, (read(), expected)


def child(*steps):
    """Fork a process that runs the steps and then sleeps. Return its PID once it has run them."""
    done, report = os.pipe()
    pid = os.fork()
    if not pid:
        [step() for step in steps]
        os.close(report)
        time.sleep(1000)
    os.close(report)
    os.read(done, 1)
    os.close(done)
    return pid


def reap(pid):
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)


def map_shared(fd, size, protection=mmap.PROT_READ):
    return libc.mmap(None, ctypes.c_size_t(size), protection, mmap.MAP_SHARED, fd, ctypes.c_long(0))


def unmap(address, size):
    return lambda: call("munmap", ctypes.c_void_p(address), size)


def thread(target):
    t = threading.Thread(target=target, daemon=True)
    t.start()
    return t


def end(t):
    t.join()
    until(lambda: not os.path.exists("/proc/self/task/%d" % t.native_id))


def create(path):
    return os.open(path, os.O_RDWR | os.O_CREAT)


def watch(*paths):
    fd = call("inotify_init1", os.O_NONBLOCK)
    for path in paths:
        call("inotify_add_watch", fd, path.encode(), IN_ATTRIB | IN_DONT_FOLLOW)
    return fd


# ---- /proc and /sys


def thread_files():
    tid = thread(threading.Event().wait).native_id
    task = "/proc/self/task/%d" % tid
    files = [os.open(path + "/stat", os.O_RDONLY) for path in (task, "/proc/%d" % tid)]
    main = os.open("/proc/thread-self/stat", os.O_RDONLY)
    name, directory = os.open(task + "/comm", os.O_RDWR), os.open(task, os.O_RDONLY)
    os.set_inheritable(name, True)
    os.read(files[0], 1)
    while True:
        yield
        assert [int(os.pread(fd, 99, 0).split()[0]) for fd in files + [main]] == [tid, tid, os.getpid()]
        assert os.lseek(files[0], 0, os.SEEK_CUR) == 1
        assert os.write(name, b"worker") and "stat" in os.listdir(directory)
        assert os.get_inheritable(name) and not os.get_inheritable(directory)


def exited_files():
    done = threading.Event()
    t = thread(done.wait)
    pid = os.fork() or os._exit(0)
    paths = "/proc/self/task/%d" % t.native_id, "/proc/%d" % pid, "/proc/%d/task/%d" % (pid, pid)
    files = [os.open(path + "/stat", os.O_RDONLY) for path in paths]
    done.set()
    end(t)
    os.waitpid(pid, 0)
    while True:
        yield
        assert all(fails_with(errno.ESRCH, os.read, fd, 9) for fd in files)
        thread(threading.Event().wait)  # after a migration, this thread may get the ID of an exited one


def own_namespaces():
    paths = ["/proc/self/ns/" + name for name in ("net", "mnt", "pid", "ipc", "uts", "user", "cgroup")]
    files = [os.open(path, os.O_RDONLY) for path in paths]
    while True:
        yield
        assert [os.fstat(fd).st_ino for fd in files] == [os.stat(path).st_ino for path in paths]


def other_namespace():
    pid = child(lambda: call("unshare", 0x20000))  # CLONE_NEWNS
    fd = os.open("/proc/%d/ns/mnt" % pid, os.O_RDONLY)
    reap(pid)
    return closing(fd)


def cgroup_file():
    with open("/proc/self/cgroup") as f:
        group = [line[3:].strip() for line in f if line.startswith("0::")][0]
    fd = os.open("/sys/fs/cgroup%s/cpu.stat" % group, os.O_RDONLY)
    while True:
        yield
        assert b"usage_usec" in os.pread(fd, 999, 0)


def missing_sysfs():
    os.open("/sys/class/net/lab0/mtu", os.O_RDONLY)
    return idle()


def proc_files():
    for path in "net/tcp", "self/mem", "self/pagemap", "self/mountinfo", "self/fd", "sys/kernel/hostname", "1/stat":
        os.open("/proc/" + path, os.O_RDONLY)
    return idle()


def proc_fdinfo():
    os.dup2(0, 50)
    return closing(os.open("/proc/self/fdinfo/50", os.O_RDONLY))


def unmounted(path, kind):
    call("umount2", path, 2)  # MNT_DETACH
    return idle(lambda: call("mount", kind, path, kind, 0, None))


def unmounted_proc():
    return unmounted(b"/proc", b"proc")


def covered_proc():
    call("mount", b"tmpfs", b"/proc", b"tmpfs", 0, None)
    return idle(lambda: call("umount", b"/proc"))


def unmounted_shm():
    return unmounted(b"/dev/shm", b"tmpfs")


# ---- sizes


def spliced_pipe():
    a, b = socket.socketpair()
    out, into = os.pipe()
    data = os.urandom(150000)
    while True:
        fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, 65536)
        a.sendall(data)
        left = len(data)
        while left:
            left -= os.splice(b.fileno(), into, left, flags=os.SPLICE_F_NONBLOCK)
        yield
        assert os.read(out, len(data)) == data


def large_datagram():
    a, b = socket.socketpair(type=socket.SOCK_DGRAM)
    b.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    data = os.urandom(100000)
    while True:
        a.send(data)
        yield
        assert b.recv(2 * len(data), socket.MSG_DONTWAIT) == data
        assert b.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) == 8192


def large_deleted():
    fd = create("/share/large")
    os.unlink("/share/large")
    os.posix_fallocate(fd, 0, 1025 << 20)
    return closing(fd)


# ---- memory


def sealed_memfd():
    maps = []
    for size in 7, 8 << 20:  # the larger one is copied while the program runs
        fd = os.memfd_create("table", os.MFD_ALLOW_SEALING)
        os.write(fd, b"content".ljust(size, b"x"))
        fcntl.fcntl(fd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_WRITE | fcntl.F_SEAL_GROW | fcntl.F_SEAL_SHRINK)
        maps.append((fd, map_shared(fd, size)))
    child(lambda: [os.close(fd) for fd, _ in maps])
    return unchanged(lambda: [(ctypes.string_at(at, 7), fcntl.fcntl(fd, fcntl.F_GET_SEALS)) for fd, at in maps])


def memfd_kinds():
    future, sparse, empty = [os.memfd_create("kind", os.MFD_ALLOW_SEALING) for _ in range(3)]
    os.write(future, b"content")
    at = map_shared(future, 7, mmap.PROT_READ | mmap.PROT_WRITE)
    fcntl.fcntl(future, fcntl.F_ADD_SEALS, 0x10)  # F_SEAL_FUTURE_WRITE
    os.pwrite(sparse, b"x", 1 << 36)
    map_shared(empty, 8192)
    os.memfd_create("no-exec", 8)  # MFD_NOEXEC_SEAL
    os.open("/proc/self/fd/%d" % future, os.O_RDONLY)
    return unchanged(lambda: (ctypes.string_at(at, 7), os.pread(sparse, 1, 1 << 36)))


def memfd_path():
    return closing(os.open("/proc/self/fd/%d" % os.memfd_create("path"), os.O_PATH))


def memfd_program():
    fd = os.memfd_create("sleep")
    with open("/bin/sleep", "rb") as program:
        os.write(fd, program.read())
    pid = child(lambda: os.execve(fd, ["sleep", "1000"], {}))
    os.close(fd)
    return idle(lambda: reap(pid))


def memfd_noexec():
    memory = mmap.mmap(-1, 4096)
    yield from idle()


def split_segment():
    libc.shmat.restype = ctypes.c_void_p
    at = libc.shmat(call("shmget", 0, 3 * mmap.PAGESIZE, 0o600), None, 0)
    unmap(at + mmap.PAGESIZE, mmap.PAGESIZE)()
    return idle(unmap(at, 3 * mmap.PAGESIZE))


def mapped_event():
    attributes = struct.pack("IIQ112x", 1, 128, 9)  # a software event that counts nothing
    fd = call("syscall", {"x86_64": 298, "aarch64": 241}[os.uname().machine], attributes, 0, -1, -1, 0)
    at = map_shared(fd, mmap.PAGESIZE)
    os.close(fd)
    return idle(unmap(at, mmap.PAGESIZE))


def sealed_reservation():
    at = libc.mmap(None, mmap.PAGESIZE, 0, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, ctypes.c_long(0))
    pid = child(lambda: call("syscall", 462, ctypes.c_void_p(at), ctypes.c_size_t(mmap.PAGESIZE), ctypes.c_long(0)))  # mseal()
    return idle(lambda: reap(pid))


def truncated_mapping():
    fd = create("/tmp/truncated")
    os.write(fd, bytes(8192))
    memory = mmap.mmap(fd, 8192, mmap.MAP_PRIVATE)
    memory[0] = memory[5000] = 1
    os.ftruncate(fd, 1)
    yield from unchanged(lambda: memory[0])


def large_message():
    with open("/proc/sys/kernel/msgmax", "w") as limit:
        limit.write("16000")
    queue = call("msgget", 0, 0o600)
    call("msgsnd", queue, struct.pack("l", 1) + bytes(9000), 9000, 0)
    return idle(lambda: call("msgrcv", queue, ctypes.create_string_buffer(9008), 9000, 0, 0))


# ---- signals, timers and processes


def pending_sigtrap():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTRAP])
    os.kill(os.getpid(), signal.SIGTRAP)
    return idle(lambda: signal.sigwait([signal.SIGTRAP]))


def thread_sigtrap():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTRAP])
    done = threading.Event()
    t = thread(done.wait)
    signal.pthread_kill(t.ident, signal.SIGTRAP)
    return idle(lambda: (done.set(), end(t)))


def pending_signals():
    signals = signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGCONT, signal.SIGTRAP}
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    for number in signals - {signal.SIGUSR1, signal.SIGUSR2}:
        os.kill(os.getpid(), number)
    return unchanged(signal.sigpending)


def pending_fault():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGBUS])
    info = struct.pack("iii116x", signal.SIGBUS, 0, 5)  # BUS_MCEERR_AO
    number = {"x86_64": 297, "aarch64": 240}[os.uname().machine]  # rt_tgsigqueueinfo
    call("syscall", number, os.getpid(), os.getpid(), signal.SIGBUS, info)
    return idle(lambda: signal.sigwait([signal.SIGBUS]))


def alarm_timerfd():
    return closing(call("timerfd_create", 9, 0))  # CLOCK_BOOTTIME_ALARM


def create_timer(clock):
    timer = ctypes.c_void_p()
    call("timer_create", clock, struct.pack("Piii44x", 0, 0, 1, 0), ctypes.byref(timer))  # SIGEV_NONE
    return lambda: call("timer_delete", timer)


def cpu_clock(pid):
    return ~pid << 3 | 2


def cpu_timers():
    clock = time.pthread_getcpuclockid(thread(threading.Event().wait).ident)
    for c in time.CLOCK_PROCESS_CPUTIME_ID, time.CLOCK_THREAD_CPUTIME_ID, time.CLOCK_TAI, clock, cpu_clock(child()):
        create_timer(c)
    return idle()


def exited_clock():
    pid = child()
    delete = create_timer(cpu_clock(pid))
    reap(pid)
    return idle(delete)


def timer_limit():
    create_timer(time.CLOCK_MONOTONIC)
    return idle(lower_limit(resource.RLIMIT_SIGPENDING, 0))


def low_limits():
    os.dup2(0, 900)
    lower_limit(resource.RLIMIT_NOFILE, 64)
    for limit in resource.RLIMIT_FSIZE, resource.RLIMIT_NPROC, resource.RLIMIT_MEMLOCK, resource.RLIMIT_MSGQUEUE:
        lower_limit(limit, 0)
    child(lambda: lower_limit(resource.RLIMIT_DATA, 4096), lambda: lower_limit(resource.RLIMIT_STACK, 4096))
    return idle()


def drop_capabilities():
    call("capset", struct.pack("Ii", 0x20080522, 0), bytes(24))


def locked_limit():
    call("mlockall", 2)  # MCL_FUTURE
    remedy = lower_limit(resource.RLIMIT_MEMLOCK, 16384)
    drop_capabilities()
    return idle(remedy)


def many_groups():
    os.setgroups(range(2000))
    return idle(lambda: os.setgroups(range(900)))


def clone_files():
    pid = call("syscall", {"x86_64": 56, "aarch64": 220}[os.uname().machine], 0x400 | signal.SIGCHLD, 0, 0, 0, 0)
    while not pid:
        libc.pause()
    return pid


def sibling_files():
    first, second = clone_files(), clone_files()
    call("unshare", 0x400)  # CLONE_FILES
    return idle(lambda: reap(second))


def left_group():
    leader, member = child(os.setpgrp), child()
    os.setpgid(member, leader)
    os.setpgid(leader, os.getpgrp())
    return idle(lambda: reap(leader))


def zombie_leader():
    leader, member = child(os.setpgrp), child()
    os.setpgid(member, leader)
    os.kill(leader, signal.SIGKILL)
    os.waitid(os.P_PID, leader, os.WEXITED | os.WNOWAIT)
    os.pidfd_open(leader)
    return unchanged(lambda: os.getpgid(member))


def odd_names():
    call("prctl", 15, b"a) b\n(c", 0, 0, 0)  # PR_SET_NAME
    files = [create(b"/share/" + name) for name in (b"new\nline", b"\xff", b"kept (deleted)", b"back\\slash")]
    for fd in files:
        os.write(fd, b"x")
        map_shared(fd, 1)
    return unchanged(lambda: [os.readlink(b"/proc/self/fd/%d" % fd) for fd in files])


def thread_owner():
    fd = os.pipe()[0]
    fcntl.fcntl(fd, 15, struct.pack("ii", 0, thread(threading.Event().wait).native_id))  # F_SETOWN_EX
    return idle(lambda: fcntl.fcntl(fd, fcntl.F_SETOWN, os.getpid()))


# ---- descriptors


def epoll_renumbered():
    poll, (out, into) = select.epoll(), os.pipe()
    poll.register(out, select.EPOLLIN)
    os.dup(out)
    os.close(out)
    os.write(into, b"x")
    return unchanged(lambda: poll.poll(0))


def epoll_reused():
    poll, (first, _), (second, into) = select.epoll(), os.pipe(), os.pipe()
    poll.register(first, select.EPOLLIN)
    os.dup(first)
    os.dup2(second, first)
    poll.register(first, select.EPOLLIN)
    os.write(into, b"x")
    return unchanged(lambda: poll.poll(0))


def epoll_elsewhere():
    poll, (out, into) = select.epoll(), os.pipe()
    poll.register(out, select.EPOLLIN)
    holder = child(poll.close)
    os.close(out)
    yield from idle(lambda: reap(holder))


def many_entries():
    poll = select.epoll()
    [poll.register(os.eventfd(0), select.EPOLLIN) for _ in range(20)]
    yield from idle()


def path_files():
    os.symlink("nowhere", "/share/link")
    files = [os.open(path, os.O_PATH | os.O_NOFOLLOW) for path in ("/share/link", "/etc/passwd", "/dev/null", "/proc/self")]
    return unchanged(lambda: [os.fstat(fd).st_mode for fd in files])


def path_fifo():
    os.mkfifo("/share/fifo")
    return closing(os.open("/share/fifo", os.O_PATH))


def holding_data(path):
    fd = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    while True:
        os.write(fd, path.encode())
        yield
        assert os.read(fd, 100) == path.encode()


def twin_outside():
    return holding_data("/run/twin-outside/a/fifo")


def twin_fifos():
    twin = os.open("/run/twin-fifos/b/fifo", os.O_RDWR)
    for _ in holding_data("/run/twin-fifos/a/fifo"):
        yield lambda: os.close(twin)


def path_terminal():
    return closing(os.open(os.ttyname(os.openpty()[1]), os.O_PATH))


def odd_locks():
    deleted = os.open("/tmp", os.O_RDWR | os.O_TMPFILE)
    for fd in deleted, os.memfd_create("lock"), os.pipe()[1]:
        fcntl.flock(fd, fcntl.LOCK_SH)
        fcntl.lockf(fd, fcntl.LOCK_EX)
    fcntl.flock(os.open("/usr", os.O_RDONLY), fcntl.LOCK_SH)
    return idle()


def send_descriptor(fd):
    """Return the function that receives and closes it."""
    a, b = socket.socketpair()
    socket.send_fds(a, [b"x"], [fd])
    os.close(fd)
    return lambda keep=a: os.close(socket.recv_fds(b, 1, 1)[1][0])


def passed_terminal():
    return idle(send_descriptor(os.openpty()[1]))


def passed_alarm():
    return idle(send_descriptor(call("timerfd_create", 9, 0)))


def passed_owner():
    fd = os.pipe()[0]
    fcntl.fcntl(fd, fcntl.F_SETOWN, os.getpid())
    return idle(send_descriptor(fd))


def passed_semaphore():
    return idle(send_descriptor(os.eventfd(2, os.EFD_SEMAPHORE)))


def passed_events():
    receivers = [send_descriptor(fd) for fd in (os.eventfd(1), call("epoll_create1", 0), os.memfd_create("sent"))]
    yield
    [receive() for receive in receivers]
    yield from idle()


def hung_up_terminal():
    master, slave = os.openpty()
    os.close(master)
    return closing(slave)


def exited_foreground():
    master, slave = os.openpty()

    def run_job():
        job = child(os.setpgrp)
        os.tcsetpgrp(slave, job)
        reap(job)

    leader = child(os.setsid, lambda: fcntl.ioctl(slave, termios.TIOCSCTTY, 0), run_job)
    return idle(lambda: reap(leader))


# ---- limits


def queue_signals(count):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN])
    for _ in range(count):
        os.kill(os.getpid(), signal.SIGRTMIN)


def many_signals():
    while True:
        queue_signals(2000)
        yield
        assert len(list(iter(lambda: signal.sigtimedwait([signal.SIGRTMIN], 0), None))) == 2000


def lower_limit(limit, value):
    """Return the function that raises the limit again."""
    before = resource.getrlimit(limit)
    resource.setrlimit(limit, (value, before[1]))
    return lambda: resource.setrlimit(limit, before)


def signal_limit():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN])
    for _ in range(20):
        call("sigqueue", os.getpid(), signal.SIGRTMIN, None)
    return idle(lower_limit(resource.RLIMIT_SIGPENDING, 10))


def address_space():
    with open("/proc/self/statm") as f:
        size = int(f.read().split()[0]) * mmap.PAGESIZE
    return idle(lower_limit(resource.RLIMIT_AS, size + 65536))


def orphaned_timer():
    timer = ctypes.c_void_p()

    def make():
        event = struct.pack("Piii44x", 0, signal.SIGALRM, 4, threading.get_native_id())  # SIGEV_THREAD_ID
        call("timer_create", time.CLOCK_MONOTONIC, event, ctypes.byref(timer))

    end(thread(make))
    return idle(lambda: call("timer_delete", timer))


def many_mappings():
    for i in range(1200):  # neighbours with other permissions are not merged
        libc.mmap(None, mmap.PAGESIZE, i % 2, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, 0)
    return idle()


def high_pid():
    with open("/proc/sys/kernel/ns_last_pid", "w") as last:
        last.write("31900")
    if not os.fork():
        time.sleep(1000)
    return idle()


def many_watches():
    paths = ["/tmp/watched-%d" % i for i in range(20)]
    for path in paths:
        os.mkdir(path)
    watch(*paths)
    return idle()


# ---- watches


def reports_changes(path):
    fd = watch(path)
    while True:
        yield
        os.utime(path, follow_symlinks=False)
        assert os.read(fd, 999)


def watched_missing():
    return reports_changes("/run/watched")


def watched_own():
    os.close(create("/tmp/own"))
    return reports_changes("/tmp/own")


def watched_deleted():
    file, fd = create("/tmp/deleted"), watch("/tmp/deleted")
    os.unlink("/tmp/deleted")
    return closing(file)


def watched_proc():
    return closing(watch("/proc/uptime"))


def filesystem_mark():
    fd = call("fanotify_init", 0, os.O_RDONLY)
    call("fanotify_mark", fd, 0x101, ctypes.c_uint64(8), -1, b"/dev/shm")  # a file system; FAN_CLOSE_WRITE
    return closing(fd)


def watched_symlink():
    os.symlink("/etc/passwd", "/share/current")
    return reports_changes("/share/current")


def watched_dangling():
    return reports_changes("/run/dangling")


def watched_fifo():
    return reports_changes("/run/watched-fifo")


def watched_socket():
    server = socket.create_server("/tmp/watched.sock", family=socket.AF_UNIX)
    os.dup2(watch("/tmp/watched.sock"), 0)
    yield from idle()


def watched_memfd():
    fd = call("inotify_init1", 0)
    call("inotify_add_watch", fd, b"/proc/self/fd/%d" % os.memfd_create("watched"), IN_ATTRIB)
    return closing(fd)


def marked_missing():
    fd = call("fanotify_init", 0, os.O_RDONLY)
    call("fanotify_mark", fd, 1, ctypes.c_uint64(8), -1, b"/run/marked")
    return idle()


def many_instances():
    [watch() for _ in range(20)]
    return idle()


# ---- mounts and links


def covered():
    os.open("/run/covered/file", os.O_RDONLY)
    return idle()


def received_file():
    with socket.socket(socket.AF_UNIX) as s:
        s.connect("/run/sender")
        return closing(*socket.recv_fds(s, 1, 1)[1])


def aio_ring():
    """The ring looks like a deleted file with a link in the root directory, whose inode differs between nodes."""
    import aio
    aio.setup()
    os.chroot("/usr")
    return idle()


def shared_binary_name():
    fd = create(b"/dev/shm/\xfe")
    os.write(fd, b"content")
    return unchanged(lambda: os.pread(fd, 7, 0))


def deleted_link():
    fd = os.open("/run/links/first", os.O_RDONLY)
    os.unlink("/run/links/first")
    while True:
        yield
        assert os.pread(fd, 9, 0) == b"content\n"


def deleted_directory():
    fd = os.open("/run/only-here", os.O_RDWR | os.O_TMPFILE)
    os.write(fd, b"content")
    while True:
        yield
        assert os.pread(fd, 9, 0) == b"content"


def deleted_long_name():
    fd = create("/tmp/" + "n" * 250)
    os.unlink("/tmp/" + "n" * 250)
    return closing(fd)


def mapped_link():
    fd = os.open("/run/mapped/first", os.O_RDONLY)
    map_shared(fd, 1)
    os.close(fd)
    os.unlink("/run/mapped/first")
    return idle()


def long_path():
    os.chdir(tempfile.mkdtemp(dir="/share"))
    for _ in range(20):
        os.mkdir("d" * 250)
        os.chdir("d" * 250)
    return idle(lambda: os.chdir("/"))


def long_file_path():
    next(long_path())
    fd = create("file")
    os.chdir("/")
    return closing(fd)


def other_mode():
    os.chdir("/run/modes")
    os.open("file", os.O_RDONLY)
    return idle()


def missing_root():
    child(lambda: os.chroot("/run/jail"))
    return idle()


def missing_device():
    os.open("/run/null", os.O_RDWR)
    return idle()


def missing_binary_name():
    os.open(b"/srv/\xfe", os.O_RDONLY)
    return idle()


def read_only_target():
    os.write(create("/share/mount/file"), b"x")
    return idle()


def noexec_target():
    fd = os.open("/share/mount/code", os.O_RDONLY)
    libc.mmap(None, 1, mmap.PROT_READ | mmap.PROT_EXEC, mmap.MAP_PRIVATE, fd, 0)
    return idle()


# ---- sockets and queues


def new_queues():
    rounds = [0]

    def churn():
        buffer = ctypes.create_string_buffer(8192)
        while True:
            queue = call("mq_open", b"/replies", os.O_RDWR | os.O_CREAT | os.O_NONBLOCK, 0o600, None)
            call("mq_send", queue, b"reply", 5, 0)
            if rounds[0] % 2:
                call("mq_unlink", b"/replies")
            time.sleep(0.002)
            assert call("mq_receive", queue, buffer, len(buffer), None) == 5
            libc.mq_unlink(b"/replies")
            os.close(queue)
            rounds[0] += 1

    t = thread(churn)
    while True:
        yield
        before = rounds[0]
        until(lambda: rounds[0] > before + 1 or not t.is_alive())
        assert t.is_alive()


def addresses(s):
    return s.getsockname(), s.getsockopt(socket.SOL_SOCKET, 28, 16 if s.family == socket.AF_INET else 28)  # SO_PEERNAME


def close_connections(address, family=socket.AF_INET):
    """Return sockets that have seen their end, and those with a pending error together with that error."""
    with socket.socket(family) as server:
        server.bind((address, 0))
        server.listen()
        name = server.getsockname()
        seen, unseen, piped, ended, refused, failed = clients = [socket.socket(family) for _ in range(6)]
        for client in clients:
            client.bind((address, 0))
        for client in seen, unseen, piped:
            client.connect(name)
            with server.accept()[0] as peer:
                if client is piped:
                    peer.shutdown(socket.SHUT_WR)
                peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        ended.connect(name)
        accepted = server.accept()[0]
        for s in ended, accepted:
            s.shutdown(socket.SHUT_WR)
    for client in refused, failed:
        client.setblocking(False)
        client.connect_ex(name)
    until(lambda: all(s.getsockopt(socket.SOL_TCP, socket.TCP_INFO, 1) == b"\7" for s in clients + [accepted]))
    assert fails_with(errno.ECONNRESET, seen.recv, 1) and fails_with(errno.ECONNREFUSED, failed.recv, 1)
    return [seen, ended, accepted, failed], {unseen: errno.ECONNRESET, piped: errno.EPIPE, refused: errno.ECONNREFUSED}


def stay_closed(*groups):
    ended = [s for sockets, _ in groups for s in sockets]
    errors = {s: error for _, pending in groups for s, error in pending.items()}
    ended += errors
    before = [addresses(s) for s in ended]
    while True:
        yield
        assert [addresses(s) for s in ended] == before
        for s in ended:
            assert s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errors.pop(s, 0)
            assert s.recv(1) == b"" and fails_with(errno.EPIPE, s.send, b"x")
            assert fails_with(errno.ENOTCONN, s.getpeername)


def closed_connections():
    """Only n1 has these addresses."""
    six = socket.AF_INET6
    return stay_closed(*[close_connections(*a) for a in [("10.77.0.1",), ("fd77::1", six), ("::ffff:10.77.0.1", six)]])


def closed_loopback():
    return stay_closed(close_connections("127.0.0.1"), close_connections("::1", socket.AF_INET6))


def closed_clients():
    """The first client resets its connection, and the others make the fast path worthwhile."""
    server = socket.create_server((VIP, 7301))
    clients = [server.accept()[0] for _ in range(CLIENTS)]
    outgoing = socket.create_connection(("10.77.0.250", 7303))
    outgoing.shutdown(socket.SHUT_WR)
    assert outgoing.getsockname()[0] == VIP and outgoing.recv(1) == b""
    select.select(clients[:1], [], [])
    yield from stay_closed(([outgoing], {clients[0]: errno.ECONNRESET}))


def closed_taken_port():
    with socket.create_server(("127.0.0.2", 7400)) as server:
        client = socket.create_connection(server.getsockname())
        accepted = server.accept()[0]
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()
    return stay_closed(([], {accepted: errno.ECONNRESET}))


def udp(family=socket.AF_INET, bind=None, connect=None, options=()):
    s = socket.socket(family, socket.SOCK_DGRAM)
    for level, name in options:
        s.setsockopt(level, name, 1)
    bind and s.bind(bind)
    connect and s.connect(connect)
    return s


def keep_names(*sockets):
    return unchanged(lambda: [s.getsockname() for s in sockets])


def deleted_vip():
    """Has every kind of socket on two VIPs, which the test then deletes."""
    kept, connections = [], []
    for family, vip, client in (socket.AF_INET, "10.77.0.101", "10.77.0.250"), (socket.AF_INET6, "fd77::101", "fd77::250"):
        server = socket.create_server((vip, 7302), family=family)
        connections += server.accept()[0], socket.create_connection((client, 7303), source_address=(vip, 0))
        kept += server, udp(family, (vip, 7302)), udp(family, (vip, 7304), (client, 7303))
    before = [s.getsockname() for s in kept + connections]
    while True:
        yield
        assert [s.getsockname() for s in kept + connections] == before
        assert all(select.select([s], [], [], 0)[0] for s in connections)


def free_address():
    s = socket.socket()
    s.setsockopt(socket.SOL_IP, 15, 1)  # IP_FREEBIND
    s.bind(("192.0.2.1", 7305))
    s.listen()
    return keep_names(s, udp(bind=("192.0.2.1", 7305), options=[(socket.SOL_IP, 15)]))


def udp_node_address():
    return closing(udp(bind=("10.77.0.1", 0), connect=("10.77.0.250", 7306)).detach())


def udp_broadcast():
    return keep_names(udp(bind=(VIP, 7306), connect=("10.77.0.255", 7306), options=[(socket.SOL_SOCKET, socket.SO_BROADCAST)]))


def udp_no_route():
    return keep_names(udp(bind=(VIP, 7307), connect=("10.78.0.250", 7306)))


def tcp_no_route():
    return keep_names(socket.create_connection(("10.78.0.250", 7303)))


def link_local():
    return closing(socket.create_connection(("fe80::250%eth0", 7303)).detach())


def no_loopback():
    server = socket.create_server(("::1", 7308), family=socket.AF_INET6)
    return keep_names(server, socket.create_connection(("::1", 7308)), server.accept()[0])


def fast_open():
    s = socket.socket()
    s.setsockopt(socket.SOL_TCP, 30, 1)  # TCP_FASTOPEN_CONNECT
    s.setsockopt(socket.SOL_TCP, 34, 1)  # TCP_FASTOPEN_NO_COOKIE
    s.connect(("10.77.0.250", 7303))
    return keep_names(s)


def ping_socket():
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM, socket.IPPROTO_ICMP)
    six = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM, socket.IPPROTO_ICMPV6)
    s.bind(("127.0.0.1", 77))
    s.settimeout(5)
    six.connect(("::1", 1))
    names = s.getsockname(), six.getsockname(), six.getpeername()
    while True:
        yield
        assert (s.getsockname(), six.getsockname(), six.getpeername()) == names
        assert six.getsockopt(socket.SOL_SOCKET, socket.SO_PROTOCOL) == six.proto
        s.sendto(struct.pack("B7x", 8), ("127.0.0.1", 0))
        assert s.recv(99)[0] == 0


def raw_sockets():
    kinds = (socket.AF_INET, socket.IPPROTO_TCP), (socket.AF_INET, 112), (socket.AF_INET6, socket.IPPROTO_ICMPV6)
    sockets = [socket.socket(family, socket.SOCK_RAW, protocol) for family, protocol in kinds]
    sockets[1].connect(("127.0.0.1", 0))
    return keep_names(*sockets)


def packet_interface():
    s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    s.bind(("lab1", 0))
    return closing(s.detach())


def netlink(*groups, bind=True):
    s = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)
    bind and s.bind((0, 0))
    for group in groups:
        s.setsockopt(270, 1, group)  # NETLINK_ADD_MEMBERSHIP
    return s


def netlink_high_group():
    return closing(netlink(33).detach())


def netlink_unbound():
    return closing(netlink(4, bind=False).detach())


def netlink_connected():
    s = netlink()
    s.connect((0, 0))
    return unchanged(s.getpeername)


def unreachable_peer():
    a, b = socket.socketpair(type=socket.SOCK_DGRAM)
    other = udp(socket.AF_UNIX, "\0other")
    b.connect("\0other")
    yield from idle(a.close)


def many_datagrams():
    server = udp(socket.AF_UNIX, "\0datagrams")
    client = udp(socket.AF_UNIX, connect="\0datagrams")
    while True:
        [client.send(b"x") for _ in range(30)]
        yield
        assert [server.recv(1, socket.MSG_DONTWAIT) for _ in range(30)] == [b"x"] * 30


def deleted_interface():
    s = socket.socket(type=socket.SOCK_DGRAM)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lab0")
    return closing(s.detach())


def taken_bound_port():
    s = socket.socket()
    s.bind(("", 7400))
    return keep_names(s)


def taken_shared_port():
    return keep_names(socket.create_server(("", 7400), reuse_port=True))


def taken_shared_udp_port():
    return keep_names(udp(bind=("", 7400), options=[(socket.SOL_SOCKET, socket.SO_REUSEADDR)]))


def bound_interface():
    s = socket.socket(type=socket.SOCK_DGRAM)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lab0")
    yield from idle()


def bound_connection():
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lab0")
    s.bind((VIP, 0))
    s.setsockopt(socket.SOL_TCP, 19, 1)  # TCP_REPAIR connects without a handshake, and lab0 leads nowhere
    s.connect(("10.77.0.250", 7303))
    s.setsockopt(socket.SOL_TCP, 19, -1)
    return keep_names(s)


def taken_port():
    s = socket.create_server(("", 7400))
    yield from idle()


def taken_udp_port():
    s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    s.bind(("::", 7400))
    yield from idle()


def other_address():
    s = socket.create_server(("127.0.0.3", 7400))
    yield from idle()


def log_directory():
    os.makedirs("/var/log/service/today", 0o750)
    fd = os.open("/var/log/service/today/log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    while True:
        yield
        os.write(fd, b"line\n")
        assert os.path.getsize("/var/log/service/today/log")
        assert os.stat("/var/log/service/today").st_mode & 0o777 == 0o750


def main():
    requests = signal.SIGUSR1, signal.SIGUSR2
    signal.pthread_sigmask(signal.SIG_BLOCK, requests)
    case = globals()[sys.argv[1].replace("-", "_")]()
    remedy, verified = next(case), 0
    print("ready", flush=True)
    while True:
        if signal.sigwait(requests) == signal.SIGUSR2:
            remedy and remedy()
            print("remedied", flush=True)
        else:
            next(case)
            verified += 1
            print("verified", verified, flush=True)


main()
