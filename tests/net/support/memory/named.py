# SPDX-License-Identifier: GPL-2.0
"""named.py KIND...: creates one child of each kind, and state that names that child. It also has four other children.

When /share/moved exists, the program prints each kind whose state no longer names the child, and then "done".
"""
import ctypes
import fcntl
import os
import signal
import socket
import struct
import sys
import threading
import time

SO_PASSPIDFD = 76
libc = ctypes.CDLL(None)


def child(work=lambda: None):
    finished, notice = os.pipe()
    if (pid := os.fork()) == 0:
        work()
        os.close(finished)
        os.close(notice)
        time.sleep(1e6)
    os.close(notice)
    os.read(finished, 1)
    os.close(finished)
    return pid


def pair(kind=socket.SOCK_DGRAM, option=None):
    ends = socket.socketpair(type=kind)
    if option:
        ends[0].setsockopt(socket.SOL_SOCKET, option, 1)
    return ends


def in_message(fd):
    """Closes the fd, and returns a function that receives it again."""
    ends = pair()
    socket.send_fds(ends[1], [b"x"], [fd])
    os.close(fd)
    return lambda: socket.recv_fds(ends[0], 1, 1)[1][0]


def field(fd, name):
    return next(int(line.split()[1]) for line in open(fd) if line.startswith(name))


def first_number(data):
    return struct.unpack_from("i", data)[0]


def peer_of(fd):
    return first_number(socket.socket(fileno=fd).getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))


# Each kind returns the child, and a function that reads the PID from the state.

def datagram(kind=socket.SOCK_DGRAM):
    ends = pair(kind, socket.SO_PASSCRED)
    return child(lambda: ends[1].send(b"x")), lambda: first_number(ends[0].recvmsg(1, 99)[1][0][2])


def stream():
    return datagram(socket.SOCK_STREAM)


def sender_pidfd():
    ends = pair(option=SO_PASSPIDFD)
    return (child(lambda: ends[1].send(b"x")),
            lambda: field(f"/proc/self/fdinfo/{first_number(ends[0].recvmsg(1, 99)[1][0][2])}", "Pid:"))


def pending_signal():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    return child(lambda: os.kill(os.getppid(), signal.SIGUSR1)), lambda: signal.sigwaitinfo([signal.SIGUSR1]).si_pid


def lock_holder(fd, byte):
    return struct.unpack("hhqqi", fcntl.fcntl(fd, fcntl.F_GETLK, struct.pack("hhqqi", fcntl.F_WRLCK, 0, byte, 1, 0)))[4]


def own_locks(fd):
    lines = (line.split() for line in open(f"/proc/self/fdinfo/{fd}") if line.startswith("lock:"))
    return sorted((words[2], words[4], *words[7:]) for words in lines)


def lock():
    """The parent and two children lock different bytes through one open file."""
    fd = os.open("/run/named.lock", os.O_CREAT | os.O_RDWR)
    os.dup(fd)
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
    fcntl.flock(fd, fcntl.LOCK_SH)
    before = own_locks(fd)
    pid = child(lambda: fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1))
    sibling = child(lambda: fcntl.lockf(fd, fcntl.LOCK_SH, 0, 3))

    def read():
        assert own_locks(fd) == before, own_locks(fd)
        assert [lock_holder(fd, byte) for byte in (2, 3, 1 << 40)] == [0, sibling, sibling]
        return lock_holder(fd, 1)
    return pid, read


def passed_lock():
    """CRIU finds the open file in an unread message before it finds the fd."""
    ends = pair()
    fd = os.open("/run/named-passed.lock", os.O_CREAT | os.O_RDWR)
    fcntl.flock(fd, fcntl.LOCK_EX)
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_RDLCK, 0, 5, 2, 0))
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
    before = own_locks(fd)
    socket.send_fds(ends[1], [b"x"], [fd])
    pid = child(lambda: fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1))

    def read(ends=ends):
        assert own_locks(fd) == before, own_locks(fd)
        return lock_holder(fd, 1)
    return pid, read


def group():
    leader = child(os.setpgrp)
    member = child(lambda: os.setpgid(0, leader))
    return leader, lambda: os.getpgid(member)


def pidfd():
    fd = os.pidfd_open(pid := child())
    return pid, lambda: field(f"/proc/self/fdinfo/{fd}", "Pid:")


def owner():
    pid, fd = child(), os.pipe()[0]
    fcntl.fcntl(fd, fcntl.F_SETOWN, pid)
    return pid, lambda: fcntl.fcntl(fd, fcntl.F_GETOWN)


def passed_file():
    get = in_message(os.open(f"/proc/{(pid := child())}/status", os.O_RDONLY))
    return pid, lambda: field(get(), "Pid:")


def peer():
    ends = pair()
    pid = child(lambda: socket.send_fds(ends[1], [b"x"], [pair(socket.SOCK_STREAM)[0].detach()]))
    fd = socket.recv_fds(ends[0], 1, 1)[1][0]
    return pid, lambda: peer_of(fd)


def listener():
    """SO_PEERCRED of a client names the process that has called listen()."""
    server = socket.socket(socket.AF_UNIX)
    server.bind("/run/named.sock")
    pid = child(server.listen)
    threading.Thread(target=lambda: server.accept()[0].detach()).start()
    return pid, lambda: pid


def foreign_peer():
    pid, client = child(), socket.socket(socket.AF_UNIX)
    client.connect("/run/named.sock")
    client.detach()
    return pid, lambda: pid


def timer():
    clock, pid = ctypes.c_int(), child()
    assert libc.clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    assert libc.timer_create(clock, None, ctypes.byref(ctypes.c_void_p())) == 0
    return pid, lambda: ~field("/proc/self/timers", "ClockID:") >> 3


def directory():
    os.chdir(f"/proc/{(pid := child())}")
    return pid, lambda: field("status", "Pid:")


for _ in range(4):
    child()
states = {kind: globals()[kind]() for kind in sys.argv[1:]}
print("ready", flush=True)
while not os.path.exists("/share/moved"):
    time.sleep(0.1)
for kind, (pid, read) in states.items():
    if (named := read()) != pid:
        print(f"{kind} names {named} instead of {pid}")
print("done", flush=True)
time.sleep(1e6)
