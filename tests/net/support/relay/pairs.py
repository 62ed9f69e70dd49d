# SPDX-License-Identifier: GPL-2.0
"""Run the socket calls read from stdin, one per line, and print one result line for each: a word, a
number, the received text or an errno name. NAME identifies a socket.

NAME listen KIND PLACE, NAME connect KIND PLACE, NAME accept NEW
NAME send TEXT                  "-" sends an empty message
NAME receive [SIZE [FLAG]]      FLAG is peek, all or urgent
NAME urgent TEXT                send out-of-band data
NAME pass                       send a file descriptor
NAME shutdown rd|wr|both, NAME close, NAME nonblocking
NAME unread                     FIONREAD
NAME poll|epoll|select EVENT    wait for EVENT; "poll none" returns the current events
NAME has N                      wait until N bytes are readable
NAME refused                    send until an error occurs
NAME fill, NAME drain           send numbered blocks until the socket is full; read and verify them
NAME largest, NAME larger       send a message of the maximum size, or one byte more
NAME type, NAME user, NAME process, NAME error
"""
import array, errno, fcntl, os, select, signal, socket, struct, sys, termios, time

KINDS = {"stream": (socket.AF_UNIX, socket.SOCK_STREAM), "packet": (socket.AF_UNIX, socket.SOCK_SEQPACKET),
         "datagram": (socket.AF_UNIX, socket.SOCK_DGRAM), "tcp": (socket.AF_INET, socket.SOCK_STREAM)}
PATIENCE = 20   # seconds to wait for an expected event
QUIET = 0.1     # seconds of inactivity after which no more progress is expected
PART = 1000
SO_PEERPIDFD = 77
ENDLESS = 50000  # number of blocks that exceeds any socket buffer
FLAGS = {"peek": socket.MSG_PEEK, "all": socket.MSG_WAITALL, "urgent": socket.MSG_OOB}
EVENTS = {"in": select.POLLIN, "out": select.POLLOUT, "urgent": select.POLLPRI, "hup": select.POLLHUP}

socks, sent, rest = {}, {}, {}
pipes = 0


def piped(*_):
    global pipes
    pipes += 1


def new(kind):
    s = socket.socket(*KINDS[kind])
    for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
        s.setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", PATIENCE, 0))
    return s


def address(kind, place, end=""):
    return ("127.0.0.1", int(place)) if kind == "tcp" else "/run/pair-%s%s" % (place, end)


def show(data):
    return "nothing" if not data else data.decode() if len(data) < 40 else "%d bytes" % len(data)


def listen(name, kind, place):
    s = socks[name] = new(kind)
    s.bind(address(kind, place))
    if kind != "datagram":
        s.listen()


def connect(name, kind, place):
    s = socks[name] = new(kind)
    if kind == "datagram":
        s.bind(address(kind, place, "-other"))
    s.connect(address(kind, place))


def accept(name, new_name):  # for datagrams, connect the two sockets to each other
    s = socks.pop(name)
    if s.type == socket.SOCK_DGRAM:
        s.connect(s.getsockname() + "-other")
        socks[new_name] = s
        return
    socks[new_name] = s.accept()[0]
    for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
        socks[new_name].setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", PATIENCE, 0))
    s.close()


def send(name, text):
    socks[name].send(b"" if text == "-" else text.encode())


def receive(name, size="300000", flag=None):
    return show(socks[name].recv(int(size), FLAGS.get(flag, 0)))


def urgent(name, text):
    socks[name].send(text.encode(), socket.MSG_OOB)


def pass_one(name):
    socket.send_fds(socks[name], [b"descriptor"], [0])


def shutdown(name, how):
    socks[name].shutdown({"rd": socket.SHUT_RD, "wr": socket.SHUT_WR, "both": socket.SHUT_RDWR}[how])


def close(name):
    socks.pop(name).close()


def nonblocking(name):
    socks[name].setblocking(False)


def unread(name):
    n = array.array("i", [0])
    fcntl.ioctl(socks[name], termios.FIONREAD, n)
    return str(n[0])


def until(there, what):
    end = time.monotonic() + PATIENCE
    while not there():
        if time.monotonic() > end:
            return "no " + what
        time.sleep(0.002)
    return "ok"


def has(name, n):
    return until(lambda: int(unread(name)) >= int(n), "more than " + unread(name))


def words(events):
    return "+".join(w for w, e in EVENTS.items() if events & e) or "none"


def poll(name, event):
    p = select.poll()
    p.register(socks[name], EVENTS.get(event, select.POLLIN | select.POLLOUT))
    return words((p.poll(0 if event == "none" else PATIENCE * 1000) or [(0, 0)])[0][1])


def epoll(name, event):
    with select.epoll() as p:
        p.register(socks[name], EVENTS[event])
        return words((p.poll(PATIENCE) or [(0, 0)])[0][1])


def select_one(name, event):
    one, none = [socks[name]], []
    r, w, _ = select.select(one if event == "in" else none, one if event == "out" else none, none, PATIENCE)
    return "in" if r else "out" if w else "none"


def refused(name):
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        socks[name].send(b"?")
        time.sleep(0.01)
    return "taken"


def fill(name):
    s, quiet = socks[name], time.monotonic() + QUIET
    sent.setdefault(name, 0)
    while time.monotonic() < quiet and sent[name] < ENDLESS:
        part = rest.pop(name, None) or (b"%08d" % sent[name]) * (PART // 8)
        try:
            n = s.send(part, socket.MSG_DONTWAIT)
        except BlockingIOError:
            rest[name] = part
            time.sleep(0.01)
            continue
        quiet = time.monotonic() + QUIET
        if n < len(part):
            rest[name] = part[n:]
        else:
            sent[name] += 1
    return "full" if sent[name] < ENDLESS else "endless"


def drain(name):
    s, data, quiet = socks[name], bytearray(), time.monotonic() + QUIET
    while time.monotonic() < quiet:
        try:
            data += s.recv(PART if s.type != socket.SOCK_STREAM else 1 << 20, socket.MSG_DONTWAIT)
            quiet = time.monotonic() + QUIET
        except BlockingIOError:
            time.sleep(0.01)
    parts = [data[i:i + PART] for i in range(0, len(data) // PART * PART, PART)]
    right = all(p == (b"%08d" % i) * (PART // 8) for i, p in enumerate(parts))
    return "in order" if right and len(parts) > 50 else "%d parts, wrong" % len(parts)


def largest(name, more=0):
    size = socks[name].getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) - 32 + more
    return str(socks[name].send(b"x" * size))


def user(name):
    creds = socks[name].getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    return "%d %d" % struct.unpack("3i", creds)[1:]


def process(name):  # uses a pidfd, which some kernels refuse for an exited process
    try:
        fd = array.array("i", socks[name].getsockopt(socket.SOL_SOCKET, SO_PEERPIDFD, 4))[0]
        signal.pidfd_send_signal(fd, 0)
    except OSError:
        return "gone"
    return "lives"


CALLS = {"listen": listen, "connect": connect, "accept": accept, "send": send, "receive": receive, "urgent": urgent, "pass": pass_one,
         "shutdown": shutdown, "close": close, "nonblocking": nonblocking, "unread": unread, "has": has, "poll": poll,
         "epoll": epoll, "select": select_one, "refused": refused, "fill": fill, "drain": drain, "largest": largest,
         "larger": lambda name: largest(name, 1), "user": user, "process": process,
         "type": lambda name: socks[name].type.name,
         "error": lambda name: str(socks[name].getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))}

signal.signal(signal.SIGPIPE, piped)
for line in sys.stdin:
    who, call, *args = line.split()
    pipes = 0
    try:
        answer = CALLS[call](who, *args) or "ok"
    except OSError as e:
        time.sleep(0)  # let Python run pending signal handlers
        answer = errno.errorcode[e.errno] + (" SIGPIPE" if pipes else "")
    print(answer, flush=True)
