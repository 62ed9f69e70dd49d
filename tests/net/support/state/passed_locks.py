# SPDX-License-Identifier: GPL-2.0
"""passed_locks.py KIND PLACE: leaves a locked file in an unread message, which SIGUSR1 makes the program read."""
import fcntl
import os
import signal
import socket
import struct
import sys

kind, place = sys.argv[1:]
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
path = f"/run/{kind}-{place}.lock"
fd = os.open(path, os.O_CREAT | os.O_RDONLY)
other = os.open(path, os.O_RDONLY)  # another open file does not keep the lock
{"flock": lambda: fcntl.flock(fd, fcntl.LOCK_EX),
 "ofd": lambda: fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_RDLCK, 0, 5, 2, 0)),
 "posix": lambda: fcntl.lockf(fd, fcntl.LOCK_SH),
 "lease": lambda: fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_RDLCK)}[kind]()

senders = []
for _ in range(2 if place == "nested" else 1):
    sender, receiver = socket.socketpair(type=socket.SOCK_DGRAM if place == "later" else socket.SOCK_STREAM)
    if place == "later":
        sender.send(b"x")
    socket.send_fds(sender, [b"x"], [fd])
    os.close(fd)
    senders.append(sender)
    fd = receiver.detach()
print("ready", flush=True)

signal.sigwait([signal.SIGUSR1])
for sender in senders:
    with sender, socket.socket(fileno=fd) as receiver:
        if place == "later":
            receiver.recv(1)
        fd = socket.recv_fds(receiver, 1, 1)[1][0]
print("locks:", open(f"/proc/self/fdinfo/{fd}").read().count("lock:"), flush=True)
signal.pause()
