# SPDX-License-Identifier: GPL-2.0
"""Clients of shared_server.py. Reads a command a line, a function of COMMANDS and its arguments, and answers with a line."""
import collections
import os
import random
import select
import socket
import sys
import threading
import time

PORT = 8000
PATIENCE = 30 * int(os.environ.get("SLOW", 1))  # an emulated move takes that long
TCP_REPAIR = 19
CALLERS = int(os.environ.get("CALLERS", 10))  # fewer for nodes that are emulated
held = []  # (connection, its server)
jobs = []  # threads that run until `over`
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
    """The servers of a hundred new connections."""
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
    """Of a hundred segments of connections that never were, "all", "some" or "none" are reset."""
    def one():
        s = socket.socket()
        s.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
        s.connect((address, PORT))
        s.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 0)  # sends a window probe
        return s
    socks = [one() for _ in range(100)]
    who(address)  # what was sent before these has been decided
    reset = sum(s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) != 0 for s in socks)
    for s in socks:
        s.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)  # it is closed without a word
        s.close()
    return {0: "none", 100: "all"}.get(reset, "some")


def hold(address):
    """A hundred more connections that stay, and are idle: their servers."""
    new = [call(address) for _ in range(100)]
    held.extend((c, ask(c)) for c in new)
    return names(server for _, server in held[-100:])


def port_of(server):
    return next(c.getsockname()[1] for c, its in held if its == server)


def check():
    """Each of them asks: whose go on, and whose do not. These are forgotten."""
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
    """Until `end`: CALLERS threads make connections that ask five times."""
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
    """Until `end`: connections that stay send what gets no answer. So a reset of it counts, however late."""
    def client():
        while not over.wait(0.03 / CALLERS):
            try:
                random.choice(held)[0].send(b".")
            except OSError:
                faults.append("murmur")
    begin(client)


def load_udp(address):
    """Until `end`: twenty clients send without waiting. Each datagram is to be answered, always by the same server."""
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
    """Until `end`: a new attempt every 2 ms, for `unheard`. One that has no answer before its SYN is repeated is given up."""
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
    """The same with datagrams, each from a new client. A program answers these, which may have to wait for a processor."""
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


tried = {}  # by protocol: (when, was it answered)


def unheard(since):
    """Milliseconds from the Unix time `since` to the last attempt without an answer; when a second has passed without any."""
    while True:
        missed = [(proto, at) for proto, all_of in tried.items() for at, answered in all_of if not answered]
        last = max((at for _, at in missed), default=float(since))
        if all(all_of and all_of[-1][0] > last + 1 for all_of in tried.values()):
            by_time = collections.Counter((proto, round(at - float(since), 1)) for proto, at in missed)
            print("without an answer, by seconds since:", dict(by_time), file=sys.stderr)
            return round((last - float(since)) * 1000)
        if time.time() > float(since) + PATIENCE:
            return PATIENCE * 1000
        time.sleep(0.1)


def flows():
    """Waits until the load has had a hundred more connections."""
    want = len(served) + 100
    while len(served) < want and not faults:
        time.sleep(0.02)


def end():
    """The servers whose connections of the load broke, and what else went wrong."""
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
