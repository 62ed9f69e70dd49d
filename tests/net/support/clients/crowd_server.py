# SPDX-License-Identifier: GPL-2.0
"""crowd_server.py: an echo server with many connections, for the tests of the fast path.

Port 7002 is an IPv4 listener and port 7003 a dual-stack one without SO_REUSEADDR. The first byte of a
connection selects how the server holds it; see KINDS. A child that shares the epoll set and the early
connections serves them after `child`. Port 7001 takes commands and ends each reply with a dot.
"""
import errno
import fcntl
import os
import resource
import select
import socket
import struct
from socket import IPPROTO_IP as IP, IPPROTO_TCP as TCP, SOL_SOCKET as SOL

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
TIMEOUT = struct.pack("ll", 7, 0)
KINDS = {
    b"p": [],
    b"k": [(SOL, socket.SO_KEEPALIVE, 1), (TCP, socket.TCP_KEEPIDLE, 300), (TCP, socket.TCP_KEEPINTVL, 100),
           (TCP, socket.TCP_KEEPCNT, 3), (TCP, socket.TCP_USER_TIMEOUT, 900000), (SOL, socket.SO_PRIORITY, 3),
           (SOL, socket.SO_MARK, 5), (SOL, socket.SO_OOBINLINE, 1), (SOL, socket.SO_REUSEPORT, 1),
           (SOL, socket.SO_SNDTIMEO, TIMEOUT), (TCP, socket.TCP_NOTSENT_LOWAT, 100000),
           (IP, 10, 0), (IP, 15, 1), (IP, 24, 1)],  # MTU_DISCOVER, FREEBIND, BIND_ADDRESS_NO_PORT
    b"o": [(IP, socket.IP_TOS, 0x10), (IP, socket.IP_TTL, 33),
           (SOL, socket.SO_LINGER, struct.pack("ii", 1, 5)), (SOL, socket.SO_RCVTIMEO, TIMEOUT),
           (TCP, socket.TCP_CONGESTION, b"reno"), (SOL, socket.SO_RCVBUF, 50000), (SOL, socket.SO_SNDBUF, 60000)],
    b"u": [(TCP, 16, 1)],  # THIN_LINEAR_TIMEOUTS, which the fast path leaves to CRIU
    b"d": [],  # has a second fd
    b"e": [],  # edge-triggered
    b"i": [],  # inheritable
    b"m": [],  # its epoll entry has the number of an fd that was closed
}
# These are compared only where the server has set them. The kernel tunes the buffers, netssi chooses the
# default mark, and CRIU leaves SO_REUSEPORT on.
IF_SET = {(SOL, name) for name in (socket.SO_SNDBUF, socket.SO_RCVBUF, socket.SO_MARK, socket.SO_REUSEPORT)}
COMPARED = sorted({o[:2] for options in KINDS.values() for o in options} - IF_SET)
COMPARED += [(SOL, socket.SO_REUSEADDR), (TCP, socket.TCP_NODELAY), (SOL, 72), (TCP, 19)]  # BUF_LOCK, REPAIR
IPV6_OPTIONS = [(socket.IPPROTO_IPV6, socket.IPV6_TCLASS, 0x20), (socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, 34)]
epoll = select.epoll()
conns, kinds, duplicates = {}, {}, {}
mailbox = socket.socketpair()


def listen(family, port):
    s = socket.socket(family)
    s.setsockopt(SOL, socket.SO_REUSEADDR, port != 7003)
    s.bind(("", port))
    s.listen(4096)
    return s


def adopt(s):
    kind = s.recv(1)
    if kind == b"f":  # held only by a message until `fetch`
        socket.send_fds(mailbox[0], [b"x"], [s.fileno()])
        s.send(b"+")
    if kind not in KINDS:
        return s.close()
    s.setblocking(False)
    s.setsockopt(TCP, socket.TCP_NODELAY, 1)
    for option in KINDS[kind] + IPV6_OPTIONS * (kind == b"o" and s.family == socket.AF_INET6):
        s.setsockopt(*option)
    s.set_inheritable(kind == b"i")
    number = s.fileno()
    if kind == b"m":  # a high number, which later connections do not reuse
        number = fcntl.fcntl(s, fcntl.F_DUPFD, 5000 + s.fileno())
    epoll.register(number, select.EPOLLIN | (select.EPOLLET if kind == b"e" else 0))
    if kind == b"m":
        os.close(number)
    if kind == b"d":
        duplicates[number] = s.dup()
    conns[number], kinds[number] = s, kind
    s.send(b"+")


def receive(s):
    """A socket that was restored without its connection reports ENOTCONN."""
    try:
        return s.recv(1 << 20)
    except OSError as error:
        if error.errno != errno.ENOTCONN:
            raise
        return b""


def echo():
    for number, _ in epoll.poll(0):
        # An entry outlives close() while another process reads /proc/PID/fd, as netd does for a new listener.
        s = conns.get(number)
        if not s:
            continue
        try:
            data = receive(s)
        except BlockingIOError:
            continue
        if data:
            assert s.send(data) == len(data)
        else:
            conns.pop(number).close()
            duplicates.pop(number, s).close()


def describe():
    """List everything that a migration must preserve about the long-lived sockets."""
    lines = []
    for number, s in list(conns.items()) + [(None, s) for s in duplicates.values()]:
        if kinds.get(number) != b"p":
            options = COMPARED + [o[:2] for o in KINDS.get(kinds.get(number), []) if o[:2] in IF_SET]
            options += [o[:2] for o in IPV6_OPTIONS] * (s.family == socket.AF_INET6)
            lines.append((s.fileno(), s.getsockname(), s.getpeername(), fcntl.fcntl(s, fcntl.F_GETFD),
                          fcntl.fcntl(s, fcntl.F_GETFL), [s.getsockopt(*o, 16).hex() for o in options]))
    with open(f"/proc/self/fdinfo/{epoll.fileno()}") as f:
        lines += sorted(w[3:6] for w in map(str.split, f) if w[0] == "tfd:" and kinds[int(w[5], 16) & 0xffffffff] != b"p")
    return "\n".join(map(repr, lines))


def serve_as_child(line):
    line.recv(1)
    poll = select.poll()
    for f in line, epoll:
        poll.register(f, select.POLLIN)
    while line.fileno() not in dict(poll.poll()):
        echo()
    os._exit(0)


def command(word):
    global reading, child
    if word == "describe":
        return describe()
    if word == "count":
        return str(len(conns))
    if word == "fork":
        child, its = socket.socketpair()
        if not os.fork():
            child.close()
            serve_as_child(its)
        its.close()
    elif word == "child":
        child.send(b"x")
        reading = False
    elif word == "reap":
        child.close()
        os.wait()
        reading = True
    elif word == "fetch":
        with socket.socket(fileno=socket.recv_fds(mailbox[1], 1, 1)[1][0]) as s:
            s.send(b"fetched")
    elif word == "push":  # the clients expect this before their echoes
        for s in conns.values():
            s.send(b"pushed" * 100)
    else:
        reading = word == "read"
    return "done"


listeners = [listen(socket.AF_INET, 7002), listen(socket.AF_INET6, 7003)]
control_listener = listen(socket.AF_INET, 7001)
controls, reading, child = [], True, None
while True:
    poll = select.poll()
    ready = {f.fileno(): f for f in listeners + controls + [control_listener] + [epoll] * reading}
    for number in ready:
        poll.register(number, select.POLLIN)
    for f in (ready[number] for number, _ in poll.poll()):
        if f is epoll:
            echo()
        elif f is control_listener:
            controls.append(f.accept()[0])
        elif f in listeners:
            adopt(f.accept()[0])
        elif request := receive(f):
            f.sendall(command(request.decode().strip()).encode() + b"\n.\n")
        else:
            controls.remove(f)
            f.close()
