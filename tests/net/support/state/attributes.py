# SPDX-License-Identifier: GPL-2.0
"""attributes.py CASE DIR: give a process some task state, and verify that state on request.

A case sets up its state and returns a function that verifies it. The program writes "ready" to DIR/CASE.said.
Whenever the word in DIR/CASE.ask changes, it answers with that word and "ok" or the error.
"""
import ctypes, errno, fcntl, mmap, os, queue, resource, signal, socket, struct, sys, threading, time

libc = ctypes.CDLL(None, use_errno=True)
libc.syscall.restype = ctypes.c_long
NUMBERS = dict(mmap=9, madvise=28, semget=64, semop=65, semctl=66, personality=135, mlockall=151, prctl=157,
               arch_prctl=158, mbind=237, set_mempolicy=238, get_mempolicy=239, add_key=248, keyctl=250, unshare=272, sched_setattr=314, sched_getattr=315, membarrier=324,
               mlock2=325, pkey_mprotect=329, pkey_alloc=330, pkey_free=331, landlock_create_ruleset=444,
               landlock_restrict_self=446, mseal=462)
PAGE = 4096
GETVAL, SETVAL, SEM_UNDO = 12, 16, 0x1000


def call(name, *args):
    args += (0,) * (6 - len(args))
    result = libc.syscall(NUMBERS[name], *(ctypes.c_long(a) if isinstance(a, int) else a for a in args))
    if result < 0:
        raise OSError(ctypes.get_errno(), name)
    return result


def optional(name, *args):
    """Make a call that needs a feature of the CPU or the kernel. The result is an errno name if it is missing."""
    try:
        return call(name, *args)
    except OSError as e:
        return errno.errorcode[e.errno]


def same(got, wanted, what):
    assert got == wanted, "%s: %r, not %r" % (what, got, wanted)


def unchanged(read):
    was = read()

    def verify():
        now = read()
        for key in was:
            same(now.get(key), was[key], key)

    return verify


def in_thread(case):
    """Run a case and its verification in a thread of its own."""
    asked, answers = queue.Queue(), queue.Queue()

    def serve():
        verify = case()
        answers.put(None)
        while asked.get():
            try:
                answers.put(verify())
            except BaseException as e:
                answers.put(e)

    def ask():
        asked.put(True)
        failure = answers.get()
        if failure:
            raise failure

    threading.Thread(target=serve, daemon=True).start()
    answers.get(timeout=60)
    return ask


def in_child(setup):
    """Fork a child that calls setup() and then sleeps. Return its PID when it is ready."""
    ready, done = os.pipe()
    pid = os.fork()
    if not pid:
        kept = setup()
        os.write(done, b".")
        while True:
            time.sleep(1000)
    os.close(done)
    assert os.read(ready, 1), "the child has failed"
    os.close(ready)
    return pid


def all_of(*verifications):
    return lambda: [verify() for verify in verifications] and None


def pages(count=1):
    address = call("mmap", 0, (count + 2) * PAGE, 3, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, 0) + PAGE
    ctypes.memset(address, 1, count * PAGE)
    return address


def mapping(address):
    """Return the flags and the protection key of the mapping at an address."""
    inside, found = False, []
    for words in map(str.split, open("/proc/self/smaps")):
        if not words[0].endswith(":"):
            start, end = (int(x, 16) for x in words[0].split("-"))
            inside = start <= address < end
        elif inside and words[0] in ("VmFlags:", "ProtectionKey:"):
            found += [word for word in words[1:] if word not in ("sd", "ac", "um")]
    return found


def policy(address=0):
    mode, nodes = ctypes.c_int(), ctypes.create_string_buffer(128)
    call("get_mempolicy", ctypes.byref(mode), nodes, 1024, address, 2 if address else 0)
    return mode.value, nodes.raw.rstrip(b"\0")


# ---- State that is migrated ----


def locks():
    """POSIX locks on a mapped file, in two processes. One of them is stopped."""
    def take(kind, start, length):
        file = open("/run/attributes-lock", "a+b")
        file.truncate(PAGE)
        memory = mmap.mmap(file.fileno(), PAGE)
        fcntl.lockf(file, kind, length, start)
        fcntl.lockf(file, fcntl.LOCK_SH, 0, 1000)
        return file, memory

    kept = take(fcntl.LOCK_EX, 120, 1)
    child = in_child(lambda: take(fcntl.LOCK_SH, 10, 5))
    os.kill(child, signal.SIGSTOP)
    os.waitpid(child, os.WUNTRACED)

    def held(pid):
        lines = [line.split() for fd in os.listdir("/proc/%d/fdinfo" % pid) if os.path.exists("/proc/%d/fdinfo/%s" % (pid, fd))
                 for line in open("/proc/%d/fdinfo/%s" % (pid, fd))]
        return sorted(words[2:6] + words[7:] for words in lines if words[:1] == ["lock:"])

    def stopped():
        end = time.monotonic() + 20
        while "T (stopped)" not in open("/proc/%d/status" % child).read() and time.monotonic() < end:
            time.sleep(0.01)
        return time.monotonic() < end

    assert held(child), "the child holds no lock"
    return unchanged(lambda: {"own locks": held(os.getpid()), "child's locks": held(child), "stopped": stopped(), "file": kept})


def mapped_flock():
    """As in Java, only a mapping keeps the lock."""
    path = "/run/attributes-perf"
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, 2 * PAGE)
    fcntl.flock(fd, fcntl.LOCK_EX)
    address = call("mmap", 0, PAGE, 3, mmap.MAP_SHARED, fd, PAGE)
    call("madvise", address, PAGE, mmap.MADV_DONTFORK)
    os.close(fd)

    def state():
        word = os.urandom(8)
        ctypes.memmove(address, word, len(word))
        with open(path, "rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                locked = False
            except BlockingIOError:
                locked = True
            return {"locked": locked, "shared": os.pread(file.fileno(), 8, PAGE) == word}

    same(state(), {"locked": True, "shared": True}, "the mapped file")
    return unchanged(state)


def undo():
    """Adjustments of both signs in two sets, one of them made by a thread and one near the largest value."""
    sets = [call("semget", 0, 3, 0o600) for _ in range(70)][::69]
    operations = [(sets[0], 0, 5, -2), (sets[0], 2, 0, 7), (sets[1], 1, 32767, -9), (sets[1], 2, 1, -1)]

    def operate(semaphores, number, _, amount):
        call("semop", semaphores, struct.pack("Hhh", number, amount, SEM_UNDO), 1)

    def hold():
        for operation in operations[1:]:
            operate(*operation)
        thread = threading.Thread(target=operate, args=operations[0])
        thread.start()
        thread.join()
        call("semop", sets[1], struct.pack("Hhh", 1, 5, 0), 1)

    def values():
        return [call("semctl", semaphores, number, GETVAL) for semaphores, number, _, _ in operations]

    def start():
        for semaphores, number, value, _ in operations:
            call("semctl", semaphores, number, SETVAL, value)
        return in_child(hold)

    holder = [start()]

    def verify():
        same(values(), [3, 7, 32763, 0], "the semaphores")
        os.kill(holder[0], signal.SIGKILL)
        os.waitpid(holder[0], 0)
        same(values(), [5, 0, 32767, 1], "the semaphores after their holder has exited")
        holder[0] = start()

    return verify


def thread_state():
    def umask():
        return [line for line in open("/proc/thread-self/status") if line.startswith("Umask")]

    scheduling = ctypes.create_string_buffer(56)
    call("sched_getattr", 0, scheduling, 56)
    return {"slice and clamps": scheduling.raw, "affinity": os.sched_getaffinity(0), "personality": call("personality", 0xFFFFFFFF), "memory policy": policy(),
            "machine checks": call("prctl", 34), "store bypass": optional("prctl", 52, 0), "branches": optional("prctl", 52, 1),
            "securebits": call("prctl", 27), "ambient": call("prctl", 47, 1, 10), "directory": os.getcwd(), "umask": umask(),
            "policy": os.sched_getscheduler(0), "flusher": optional("prctl", 58)}


def thread():
    """Attributes that differ from those of the main thread."""
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    for flags in 0, 0x60:  # SCHED_FLAG_UTIL_CLAMP
        optional("sched_setattr", 0, struct.pack("IIQiIQQQII", 56, os.SCHED_BATCH, flags, 0, 0, 7000000, 0, 0, 100, 900))
    call("personality", 0x0040000)  # ADDR_NO_RANDOMIZE
    call("set_mempolicy", 3 | 1 << 15, struct.pack("Q", 5), 65)  # MPOL_INTERLEAVE | MPOL_F_STATIC_NODES
    call("prctl", 33, 1, 1)  # PR_MCE_KILL_EARLY
    optional("prctl", 53, 0, 8)  # PR_SPEC_FORCE_DISABLE
    optional("prctl", 53, 1, 4)
    optional("prctl", 57, 1)  # PR_SET_IO_FLUSHER
    header, sets = struct.pack("Ii", 0x20080522, 0), (ctypes.c_uint32 * 6)()
    libc.capget(header, sets)
    sets[2] |= 1 << 10
    libc.capset(header, sets)
    call("prctl", 47, 2, 10)  # PR_CAP_AMBIENT_RAISE
    call("prctl", 28, 0x14)  # PR_SET_SECUREBITS
    call("unshare", 0x200)  # CLONE_FS
    os.chdir("/usr/share")
    os.umask(0o71)
    return unchanged(thread_state)


def local_policy():
    call("set_mempolicy", 2, struct.pack("Q", 1), 65)
    for mode in 0, 4:  # MPOL_LOCAL reuses the object that MPOL_DEFAULT has freed, with its nodes
        call("set_mempolicy", mode)
    return unchanged(lambda: {"memory policy": policy()})


def mappings():
    found = {"advice %d" % advice: pages() for advice in (1, 2, 10, 12, 14, 15, 16, 18)}
    for name, address in found.items():
        optional("madvise", address, PAGE, int(name.split()[1]))
    found.update({name: pages(2) for name in ("locked", "locked on fault", "sealed", "bound", "local", "key")})
    call("mlock2", found["locked"], 2 * PAGE, 0)
    call("mlock2", found["locked on fault"], 2 * PAGE, 1)
    optional("mseal", found["sealed"], 2 * PAGE)
    call("mbind", found["bound"], 2 * PAGE, 2, struct.pack("Q", 1), 65)
    call("mbind", found["local"], 2 * PAGE, 2, struct.pack("Q", 1), 65)
    for mode in 0, 4:  # MPOL_LOCAL reuses the object that MPOL_DEFAULT has freed, with its nodes
        call("mbind", found["local"], 2 * PAGE, mode)
    keys = [optional("pkey_alloc", 0, 2) for _ in range(2)]
    if isinstance(keys[1], int):
        call("pkey_free", keys[0])
        call("pkey_mprotect", found["key"], 2 * PAGE, 3, keys[1])

    def read():
        state = {name: (mapping(address), policy(address)) for name, address in found.items()}
        if isinstance(keys[1], int):
            state["rights"] = libc.pkey_get(keys[1])
            state["free key"] = call("pkey_alloc")
            call("pkey_free", state["free key"])
        return state

    return unchanged(read)


def process():
    with open("/proc/self/coredump_filter", "w") as file:
        file.write("0x15")
    call("membarrier", 16)  # MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED
    call("prctl", 41, 1)  # PR_SET_THP_DISABLE
    optional("arch_prctl", 0x1023, 18)  # AMX
    call("mlockall", 2 | 4)  # MCL_FUTURE | MCL_ONFAULT
    call("prctl", 65, 1)  # PR_SET_MDWE

    def read():
        features = ctypes.c_uint64()
        optional("arch_prctl", 0x1022, ctypes.byref(features))
        return {"coredump_filter": open("/proc/self/coredump_filter").read(), "membarrier": optional("membarrier", 8),
                "THP": call("prctl", 42), "MDWE": call("prctl", 66), "new memory": mapping(pages()), "features": features.value}

    return unchanged(read)


def merged():
    """A child whose memory KSM may merge."""
    child = in_child(lambda: optional("prctl", 67, 1))
    return unchanged(lambda: {"KSM": [line for line in open("/proc/%d/ksm_stat" % child) if "merge_any" in line]})


def login_session():
    """The keyring that PAM creates for another user holds no key of the program."""
    def enter():
        os.setresuid(1, 1, 0)
        call("keyctl", 1)  # KEYCTL_JOIN_SESSION_KEYRING
        call("keyctl", 8, -4, -3)  # KEYCTL_LINK of the user's keyring
        os.setresuid(0, 0, 0)

    in_child(enter)
    return lambda: None


def ptracers():
    """With Yama, a process without capabilities can read the memory only of those siblings that have allowed it."""
    (asked, ask), (answered, answer) = os.pipe(), os.pipe()

    def confine(tracer=0):
        libc.capset(struct.pack("Ii", 0x20080522, 0), bytes(24))
        optional("prctl", 0x59616D61, tracer)  # PR_SET_PTRACER

    def serve():
        while True:
            try:
                open("/proc/%d/mem" % int(os.read(asked, 16))).close()
                os.write(answer, b"y")
            except PermissionError:
                os.write(answer, b"n")

    reader = in_child(lambda: (confine(), threading.Thread(target=serve).start()))
    targets = {tracer: in_child(lambda: confine(tracer)) for tracer in (0, -1, reader)}
    return unchanged(lambda: {"tracer %d" % tracer: os.write(ask, b"%d" % pid) and os.read(answered, 1) for tracer, pid in targets.items()})


def migrated():
    return all_of(ptracers(), login_session(), locks(), mapped_flock(), undo(), merged(), in_thread(thread), in_thread(local_policy), mappings(),
                  unchanged(thread_state), process())


def forbidden():
    """A process that has lost access to a semaphore for which it has an adjustment. The restore must fail."""
    def hold():
        call("semop", call("semget", 0, 1, 0o600), struct.pack("Hhh", 0, 1, SEM_UNDO), 1)
        libc.capset(struct.pack("Ii", 0x20080522, 0), bytes(24))

    def echo(listener):
        connection, _ = listener.accept()
        while connection.send(connection.recv(100)):
            pass

    child = in_child(hold)
    threading.Thread(target=echo, args=[socket.create_server(("", 7000))], daemon=True).start()
    call("semctl", 0, 0, 1, struct.pack("iIIIII", 0, 0, 0, 0, 0, 0) + bytes(128))  # IPC_SET with mode 0
    return lambda: same(os.waitpid(child, os.WNOHANG), (0, 0), "the child")


# ---- State that is lost or refused ----


def lost():
    child = os.fork()
    if not child:
        call("prctl", 26, 2)  # PR_SET_TSC, after which reading a clock would kill the process
        signal.pause()
    while not open("/proc/%d/syscall" % child).read().startswith("34 "):  # pause()
        time.sleep(0.01)
    call("keyctl", 1)  # KEYCTL_JOIN_SESSION_KEYRING
    call("add_key", b"user", b"secret", b"value", 5, -3)  # KEY_SPEC_SESSION_KEYRING
    call("set_mempolicy", 3 | 1 << 15, struct.pack("Q", 1 | 1 << 63), 65)
    return lambda: None


def limited():
    resource.setrlimit(resource.RLIMIT_CPU, (1000, resource.RLIM_INFINITY))
    return lambda: None


def overrun(period_ms=10):
    """A periodic timer whose signal is blocked."""
    timer = ctypes.c_void_p()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    libc.timer_create(time.CLOCK_MONOTONIC, None, ctypes.byref(timer))
    libc.timer_settime(timer, 0, struct.pack("4q", 0, period_ms * 10**6, 0, 1), None)
    return lambda: None


def late_overrun():
    """The overruns begin when CRIU starts, which follows the last check before the freeze."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])

    def follow():
        while not os.path.exists("/run/at-gate"):
            time.sleep(0.01)
        overrun()
        time.sleep(0.2)
        os.mkdir(f"{sys.argv[2]}/overruns")
        signal.pause()

    threading.Thread(target=follow).start()
    return lambda: None


def punctual():
    """This timer misses periods only in the freeze."""
    def accept():
        while True:
            signal.sigwait([signal.SIGALRM])

    overrun(20)
    threading.Thread(target=accept).start()
    return lambda: None


def capped():
    """The test lowers the target's hard limits below these."""
    resource.setrlimit(resource.RLIMIT_NPROC, (500, resource.getrlimit(resource.RLIMIT_NPROC)[1]))
    resource.setrlimit(resource.RLIMIT_MSGQUEUE, (1000, 9000))
    return unchanged(lambda: {limit: resource.getrlimit(limit)[0] for limit in (resource.RLIMIT_NPROC, resource.RLIMIT_MSGQUEUE)})


def refused():
    def landlock():
        call("landlock_restrict_self", call("landlock_create_ruleset", struct.pack("Q", 1 << 11), 8))

    def mapped_lock():
        fd = os.open("/run/attributes-flock", os.O_RDWR | os.O_CREAT)
        fcntl.flock(fd, fcntl.LOCK_SH)
        call("mmap", 0, PAGE, 1, mmap.MAP_SHARED, fd, 0)
        os.close(fd)

    def dispatch():
        selector = ctypes.c_char(0)
        call("prctl", 59, 1, 0, 0, ctypes.byref(selector))
        return selector

    in_child(lambda: in_thread(landlock))
    in_child(mapped_lock)
    in_child(dispatch)
    in_child(lambda: call("add_key", b"user", b"secret", b"value", 5, -2))  # KEY_SPEC_PROCESS_KEYRING
    in_child(lambda: in_thread(lambda: call("unshare", 0x400)))  # CLONE_FILES
    in_child(lambda: in_thread(lambda: call("unshare", 0x04000000)))  # CLONE_NEWUTS
    in_child(lambda: in_thread(lambda: (call("unshare", 0x200), os.chroot("/usr"))))
    return lambda: None


def main():
    ballast = os.urandom(int(os.environ.get("BALLAST_MB", 0)) << 20)
    at, said = "%s/%s" % (sys.argv[2], sys.argv[1]), ""
    verify = globals()[sys.argv[1]]()
    while True:
        ask = open(at + ".ask").read().strip() if os.path.exists(at + ".ask") else "ready"
        if ask and ask != said:
            said, answer = ask, "ok"
            try:
                verify()
            except BaseException as e:
                answer = "%s: %s" % (type(e).__name__, e)
            with open(at + ".new", "w") as file:
                file.write("%s %s\n" % (said, answer))
            os.rename(at + ".new", at + ".said")
        time.sleep(0.02)


main()
