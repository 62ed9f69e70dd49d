# SPDX-License-Identifier: GPL-2.0
"""obstacles.py CASE: enter a state from obstacles.table, and verify it on request.

A case is a generator that yields once its state is set up. SIGUSR1 resumes it, and the program then prints
"verified N". If the case is refused, it yields the function that applies the remedy, which SIGUSR2 calls.
"""
import ctypes, errno, fcntl, mmap, os, resource, select, signal, socket, struct, sys, threading, time

libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
IN_ATTRIB = 4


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
        call("inotify_add_watch", fd, path.encode(), IN_ATTRIB)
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
    child = os.fork() or os._exit(0)
    paths = "/proc/self/task/%d" % t.native_id, "/proc/%d" % child, "/proc/%d/task/%d" % (child, child)
    files = [os.open(path + "/stat", os.O_RDONLY) for path in paths]
    done.set()
    end(t)
    os.waitpid(child, 0)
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
    child = os.fork()
    if not child:
        call("unshare", 0x20000)  # CLONE_NEWNS
        time.sleep(1000)
    path = "/proc/%d/ns/mnt" % child
    until(lambda: os.readlink(path) != os.readlink("/proc/self/ns/mnt"))
    fd = os.open(path, os.O_RDONLY)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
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
        os.utime(path)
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


# ---- mounts and links


def covered():
    os.open("/run/covered/file", os.O_RDONLY)
    return idle()


def received_file():
    with socket.socket(socket.AF_UNIX) as s:
        s.connect("/run/sender")
        return closing(*socket.recv_fds(s, 1, 1)[1])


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


def closed_connections():
    """All three use an address that only n1 has: one has seen its reset, one has not, and one has ended."""
    with socket.create_server(("10.77.0.1", 7300)) as server:
        seen, unseen, ended = clients = [socket.create_connection(server.getsockname()) for _ in range(3)]
        ended.shutdown(socket.SHUT_WR)
        for client in clients:
            with server.accept()[0] as peer:
                peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", client != ended, 0))
            select.select([client], [], [])
    assert fails_with(errno.ECONNRESET, seen.recv, 1)
    yield
    assert fails_with(errno.ECONNRESET, unseen.recv, 1)
    while True:
        for client in seen, ended:
            assert client.recv(1) == b"" and fails_with(errno.EPIPE, client.send, b"x")
        yield


def bound_interface():
    s = socket.socket(type=socket.SOCK_DGRAM)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lab0")
    yield from idle()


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
