#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""shapes.py SHAPE...: build an unusual process tree from the functions below. All processes only sleep."""
import ctypes
import os
import pty
import sys
import threading
import time

SUBREAPER, NAME = 36, 15
libc = ctypes.CDLL(None)


def rest(name):
    libc.prctl(NAME, name.encode(), 0, 0, 0)
    while True:
        time.sleep(1000)


def child(fn, *args):
    pid = os.fork()
    if pid == 0:
        fn(*args)
        os._exit(0)
    return pid


def ended(fn, *args):
    os.waitpid(child(fn, *args), 0)


def adopt():
    libc.prctl(SUBREAPER, 1, 0, 0, 0)


# An orphan in its former parent's session.
def orphan():
    ended(child, rest, "orphan")


def daemon():  # an orphan in its own session
    ended(child, lambda: (os.setsid(), rest("daemon")))


def lost():  # an orphan whose session leader has exited
    ended(lambda: (os.setsid(), child(rest, "lost")))


def group():  # a process whose group leader has exited
    leader = child(lambda: (os.setpgid(0, 0), time.sleep(0.5)))
    time.sleep(0.2)
    child(lambda: (os.setpgid(0, leader), rest("member")))
    os.waitpid(leader, 0)


def inner():  # a child subreaper with adopted orphans
    child(lambda: (adopt(), orphan(), daemon(), rest("adopter")))


def stray():  # a child subreaper with an orphan that CRIU cannot restore
    child(lambda: (adopt(), lost(), rest("adopter")))


def zombie():  # a child that is never reaped
    child(os._exit, 7)


def early():  # a child forked before its parent called setsid()
    child(lambda: (child(rest, "early"), os.setsid(), child(rest, "late"), rest("leader")))


def threads():
    for _ in range(3):
        threading.Thread(target=rest, args=("thread",)).start()


def bare():  # a process without file descriptors
    child(lambda: (os.closerange(0, 100), rest("bare")))


def tty():  # a process with its own terminal, also opened as /dev/tty
    pid, _ = pty.fork()
    if pid == 0:
        os.open("/dev/tty", os.O_RDWR)
        rest("tty")


def headless():  # a process whose main thread has exited
    child(lambda: (threading.Thread(target=rest, args=("other",)).start(), libc.syscall(60, 0)))


for shape in sys.argv[1:]:
    globals()[shape]()
rest("main")
