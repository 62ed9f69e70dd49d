# SPDX-License-Identifier: GPL-2.0
"""A server on port 8000, and clients that connect from the same source ports in every run.

    server NAME                  answer each "?" with NAME
    leave ENDINGS ADDRESS...     talk to the server, and leave its sockets in the given states (comma-separated, or all)
    hold ENDINGS FILE ADDRESS... connect from the same ports, create FILE, and talk until it is removed
    half-close ENDINGS FILE ADDRESS...
                                 let the server close, create FILE, and close when it is removed; half-reset resets instead

The clients print the distinct results: names of servers, or errors.
"""
import concurrent.futures
import os
import socket
import struct
import sys
import threading
import time

TCP_REPAIR = 19
FIN_WAIT2 = 5
PORTS_PER_ENDING = 4
TIMEOUT = 20
ENDINGS = ["time-wait", "orphan", "fin-wait-2", "established", "close-wait"]


def serve(c, name, kept):
    try:
        while (request := c.recv(1)) == b"?":
            c.sendall(name)
        if request == b"s":
            c.shutdown(socket.SHUT_WR)
        if request in (b"s", b""):
            kept.append(c)
            return
    except ConnectionError:
        pass
    c.close()


def server(name):
    listener = socket.create_server(("", 8000), family=socket.AF_INET6, dualstack_ipv6=True, backlog=1000)
    kept = []
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0], name.encode(), kept), daemon=True).start()


def connect(address, port):
    s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.settimeout(TIMEOUT)
    s.bind(("", port))
    s.connect((address, 8000))
    return s


def ask(s):
    s.sendall(b"?")
    return s.recv(100).decode() or "closed"


def end(s, ending):
    """Except for time-wait, the client disappears without a packet, like one whose NAT mapping has expired."""
    if ending in ("time-wait", "orphan", "fin-wait-2"):
        s.sendall(b"s" if ending == "fin-wait-2" else b"c")
        assert s.recv(1) == b""
    elif ending == "close-wait":
        s.shutdown(socket.SHUT_WR)
        deadline = time.monotonic() + TIMEOUT
        while s.getsockopt(socket.SOL_TCP, socket.TCP_INFO, 1)[0] != FIN_WAIT2:
            assert time.monotonic() < deadline, "the FIN is not acknowledged"
            time.sleep(0.01)
    s.setsockopt(socket.SOL_TCP, socket.TCP_QUICKACK, 1)  # a retransmission would get a reset
    if ending != "time-wait":
        s.setsockopt(socket.SOL_TCP, TCP_REPAIR, 1)


def leave(address, port, ending):
    with connect(address, port) as s:
        names = {ask(s) for _ in range(3)}
        end(s, ending)
    return names


def hold(address, port, path, connected):
    with connect(address, port) as s:
        names = {ask(s)}
        connected.wait(TIMEOUT)
        while os.path.exists(path):
            time.sleep(0.05)
            names.add(ask(s))
        names.add(ask(s))
        end(s, "time-wait")
    return names


def half_close(address, port, path, connected, resets):
    with connect(address, port) as s:
        s.sendall(b"c")
        assert s.recv(1) == b""
        s.setsockopt(socket.SOL_TCP, socket.TCP_QUICKACK, 1)
        connected.wait(TIMEOUT)
        while os.path.exists(path):
            time.sleep(0.02)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
    return {"closed"}


def clients(command, endings, *rest):
    addresses = rest if command == "leave" else rest[1:]
    pairs = [(address, 20000 + PORTS_PER_ENDING * ENDINGS.index(ending) + i, ending) for address in addresses
             for ending in (ENDINGS if endings == "all" else endings.split(",")) for i in range(PORTS_PER_ENDING)]
    connected = threading.Barrier(len(pairs), lambda: open(rest[0], "w").close())

    def run(pair):
        try:
            if command.startswith("half-"):
                return half_close(*pair[:2], rest[0], connected, command == "half-reset")
            return hold(*pair[:2], rest[0], connected) if command == "hold" else leave(*pair)
        except (OSError, threading.BrokenBarrierError) as e:
            print(pair, repr(e), file=sys.stderr)
            return {type(e).__name__}

    print(*sorted(set().union(*concurrent.futures.ThreadPoolExecutor(len(pairs)).map(run, pairs))))


if sys.argv[1] == "server":
    server(sys.argv[2])
clients(*sys.argv[1:])
