# SPDX-License-Identifier: GPL-2.0
"""streams_many.py SSI-STREAMS DIR N: measure the cost of N connections relayed by two ssi-streams.

One instance takes over an application's sockets, as in a dump, and the other hands them out, as in a
restore. This script replaces netd and provides the transport between the two.
"""
import os
import socket
import sys
import threading
import time

from streams_nodes import GIVE, LEAVES, RUNS, STAYS, TAKE, WENT, Node, Netd, may_open, round_trips

PROGRAM, DIR = sys.argv[1:3]
N = min(int(sys.argv[3]), may_open(2 * int(sys.argv[3]) + 100) // 2 - 50)  # this process holds both ends


def leaving(to):
    """Return the delay in ms before the application can be frozen, as the best of three."""
    best = 1000
    for _ in range(3):
        begin = time.monotonic()
        away.ask(LEAVES, node=to)
        best = min(best, int((time.monotonic() - begin) * 1000))
        away.ask(STAYS)
        round_trips(programs[-1], apps[-1], 0.01)  # wait for the new transport connection
    return best


def bytes_a_second(program, app, total=256 << 20):
    def write():
        left = total
        while left:
            left -= program.send(bytes(min(left, 65536)))
    threading.Thread(target=write).start()
    begin, left = time.monotonic(), total
    while left:
        left -= len(app.recv(65536))
    return int(total / (time.monotonic() - begin))


home, away = Node(PROGRAM, "n1", DIR + "/netd"), Node(PROGRAM, "n2", DIR + "/netd")
before = home.memory() + away.memory()
programs, apps = [], []

spent, begin = home.cpu(), time.monotonic()
for i in range(N):
    program, app = socket.socketpair()
    with open(f"{DIR}/saved_state-{i}", "w") as saved_state:
        home.ask(TAKE, [app.fileno(), saved_state.fileno()], os.fstat(app.fileno()).st_ino & 0xffffffff)
    app.close()
    programs.append(program)
print("connections", N)
print("take_ms", int((time.monotonic() - begin) * 1000))
print("leave_cpu_ms", int((home.cpu() - spent) * 1000))
spent, begin = away.cpu(), time.monotonic()
for i in range(N):
    with open(f"{DIR}/saved_state-{i}") as saved_state:
        apps.append(socket.socket(fileno=away.ask(GIVE, [saved_state.fileno()], i + 1)))
away.ask(RUNS)
home.ask(WENT, node=b"n2")
print("give_ms", int((time.monotonic() - begin) * 1000))
print("come_cpu_ms", int((away.cpu() - spent) * 1000))
Netd(DIR + "/netd", (home, away))
# Use each connection once, so that its buffers are allocated.
begin = time.monotonic()
for program, app in zip(programs, apps):
    program.send(b"x" * 1000)
    app.recv(1000, socket.MSG_WAITALL)
    app.send(b"x" * 1000)
for program in programs:
    program.recv(1000, socket.MSG_WAITALL)
print("once_ms", int((time.monotonic() - begin) * 1000), flush=True)

idle = home.cpu() + away.cpu()
time.sleep(1)  # measure one idle second
print("idle_cpu_ms", int((home.cpu() + away.cpu() - idle) * 1000))
print("bytes_each", (home.memory() + away.memory() - before) // (2 * N))
print("round_trips", round_trips(programs[N // 2], apps[N // 2]))
print("mb_a_second", bytes_a_second(programs[N // 2], apps[N // 2]) >> 20, flush=True)
print("leaves_ms", leaving(b"n1"))
programs[0].send(b"not read")
print("leaves_unread_ms", leaving(b"n1"))
print("leaves_elsewhere_ms", leaving(b"n3"), flush=True)
for node in (home, away):
    node.process.kill()
os._exit(0)
