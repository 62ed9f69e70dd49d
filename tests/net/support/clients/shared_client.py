# SPDX-License-Identifier: GPL-2.0
"""Clients for shared_server.py. Each input line names a function in COMMANDS and its arguments. The
result is printed as one line.
"""
import collections
import os
import random
import select
import socket
import sys
import threading
import time

PORT = 8000
PATIENCE = 30 * int(os.environ.get("SLOW", 1))  # seconds; a migration in an emulated VM can take this long
TCP_REPAIR = 19
CALLERS = int(os.environ.get("CALLERS", 10))  # client threads; use fewer with emulated nodes
held = []  # (connection, its server)
jobs = []  # threads that run until `over` is set
over = threading.Event()
faults = []
served = []


def names(servers):
    return " ".join(sorted(set(servers)))


def ask(c):
    c.sendall(b"?")
    answer = c.recv(100)
    if not answer:
        raise BrokenPipeError()
    return answer.decode()


def call(address, source=None):
    return socket.create_connection((address, PORT), PATIENCE, source and (source, 0))


def datagram_socket(address):
    s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
    s.settimeout(PATIENCE)
    s.connect((address, PORT))
    return s


def who(address, source=None):
    """Open 100 connections and return the names of the backends that served them."""
    def one():
        with call(address, source) as c:
            return ask(c)
    return names(one() for _ in range(100))


def who_udp(address):
    def one():
        with datagram_socket(address) as s:
            return ask(s).split()[0]
    return names(one() for _ in range(100))


def strays(address):
    """Send segments of 100 nonexistent connections. Return whether "all", "some" or "none" were reset."""
    def one():
        s = socket.socket()
        s.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
        s.connect((address, PORT))
        s.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 0)  # sends a window probe
        return s
    socks = [one() for _ in range(100)]
    who(address)  # by now the earlier segments have been processed
    reset = sum(s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) != 0 for s in socks)
    for s in socks:
        s.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)  # close without sending FIN or RST
        s.close()
    return {0: "none", 100: "all"}.get(reset, "some")


def hold(address):
    """Open 100 more idle connections, keep them, and return the names of their backends."""
    new = [call(address) for _ in range(100)]
    held.extend((c, ask(c)) for c in new)
    return names(server for _, server in held[-100:])


def port_of(server):
    return next(c.getsockname()[1] for c, its in held if its == server)


def check():
    """Send a request on each held connection and list the backends by outcome. Drop broken connections."""
    fate = collections.defaultdict(list)
    for c, server in list(held):
        try:
            fate["on" if ask(c) == server else "confused"].append(server)
        except OSError as e:
            fate[{ConnectionResetError: "reset", BrokenPipeError: "closed"}.get(type(e), "lost")].append(server)
            held.remove((c, server))
    return ", ".join(f"{what}: {names(servers)}" for what, servers in sorted(fate.items()))


def release():
    while held:
        held.pop()[0].close()


def begin(job, *args):
    jobs.append(threading.Thread(target=job, args=args, daemon=True))
    jobs[-1].start()


def load(address):
    """Until `end`, run CALLERS threads that keep opening connections with five requests each."""
    def client():
        while not over.is_set():
            server = "refused"
            try:
                with call(address) as c:
                    server = "unanswered"
                    server = ask(c)
                    for _ in range(4):
                        time.sleep(0.02)
                        if ask(c) != server:
                            faults.append("confused")
                served.append(server)
            except OSError:
                faults.append(server)
    for _ in range(CALLERS):
        begin(client)


def murmur():
    """Until `end`, send data that needs no reply on held connections, so that even a late reset is
    detected.
    """
    def client():
        while not over.wait(0.03 / CALLERS):
            try:
                random.choice(held)[0].send(b".")
            except OSError:
                faults.append("murmur")
    begin(client)


def load_udp(address):
    """Until `end`, send datagrams from 20 clients without waiting. Every datagram must be answered, and
    each client must stay with one backend.
    """
    def clients():
        socks, sent, got = [datagram_socket(address) for _ in range(20)], 0, collections.defaultdict(list)
        def read(seconds):
            ready = select.select(socks, [], [], seconds)[0]
            for s in ready:
                got[s].append(s.recv(100).decode().split())
            return ready
        def answered():
            return len({n for answers in got.values() for _, n in answers})
        while not over.wait(0.01):
            socks[sent % 20].send(b"%d" % sent)
            sent += 1
            read(0)
        while answered() < sent and read(PATIENCE):
            pass
        print("datagrams:", sent, "sent,", answered(), "answered", file=sys.stderr)
        if answered() < sent:
            faults.append("datagrams")
        faults.extend("strayed" for answers in got.values() if len({name for name, _ in answers}) > 1)
    begin(clients)


def attempts(address):
    """Until `end`, start a connection every 2 ms and record the result for `unheard`. An attempt fails
    if it gets no response before its SYN is retransmitted.
    """
    def client():
        waiting = collections.deque()
        while not over.wait(0.002):
            s = socket.socket()
            s.setblocking(False)
            s.connect_ex((address, PORT))
            waiting.append((time.time(), s))
            while waiting and waiting[0][0] < time.time() - 0.5:
                at, s = waiting.popleft()
                state = s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 8)
                tried["tcp"].append((at, state[0] == 1 and not retransmitted(s)))
                s.close()
    def retransmitted(s):
        return int.from_bytes(s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104)[100:], sys.byteorder)
    tried["tcp"] = []
    begin(client)


def attempts_udp(address):
    """Like `attempts`, with one datagram per new client. The timeout is longer because the replies come
    from a process, which may have to wait for a CPU.
    """
    def client():
        waiting = collections.deque()
        while not over.wait(0.005):
            s = datagram_socket(address)
            s.send(b"?")
            waiting.append((time.time(), s))
            while waiting[0][0] < time.time() - 3:
                at, s = waiting.popleft()
                with s:
                    tried["udp"].append((at, answered(s)))
    def answered(s):
        s.setblocking(False)
        try:
            return bool(s.recv(100))
        except OSError:
            return False
    tried["udp"] = []
    begin(client)


tried = {}  # per protocol: a list of (start time, answered)


def unheard(since):
    """Wait for one second without failed attempts. Return the milliseconds from the Unix time `since` to
    the last failed attempt.
    """
    while True:
        missed = [(proto, at) for proto, all_of in tried.items() for at, answered in all_of if not answered]
        last = max((at for _, at in missed), default=float(since))
        if all(all_of and all_of[-1][0] > last + 1 for all_of in tried.values()):
            by_time = collections.Counter((proto, round(at - float(since), 1)) for proto, at in missed)
            print("unanswered attempts by seconds since the power cut:", dict(by_time), file=sys.stderr)
            return round((last - float(since)) * 1000)
        if time.time() > float(since) + PATIENCE:
            return PATIENCE * 1000
        time.sleep(0.1)


def flows():
    """Wait until `load` has completed 100 more connections."""
    want = len(served) + 100
    while len(served) < want and not faults:
        time.sleep(0.02)


def end():
    """Stop all jobs. Return the backends whose connections broke under load, and any other faults."""
    over.set()
    while jobs:
        jobs.pop().join()
    over.clear()
    print("served", dict(collections.Counter(served)), "faults", dict(collections.Counter(faults)), file=sys.stderr)
    answer = names(faults)
    faults.clear()
    served.clear()
    tried.clear()
    return answer


COMMANDS = {f.__name__: f for f in (
    who, who_udp, strays, hold, port_of, check, release, load, murmur, load_udp, attempts, attempts_udp, unheard, flows, end)}
for line in sys.stdin:
    command, *arguments = line.split()
    result = COMMANDS[command](*arguments)
    print("" if result is None else result, flush=True)
