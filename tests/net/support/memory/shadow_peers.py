#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""The programs of shadow/programs.sh. The first argument names the function to run."""
import ctypes
import errno
import os
import select
import signal
import socket
import struct
import sys
import threading
import time
import tty

PATH, FIFO, PORT = "/run/outside.sock", "/srv/fifo", 7001


def connect(to):
    if to.startswith("/"):
        s = socket.socket(socket.AF_UNIX)
        s.connect(to)
        return s
    host, port = to.split(":")
    return socket.create_connection((host, int(port)))


def reset(s):
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    s.close()


def churn(to):
    """Ends connections to Redis in every way, also while Redis is frozen, until /share/end exists."""
    def start():
        s = connect(to)
        s.sendall(b"PING\r\n")
        return s

    count = 0
    while not os.path.exists("/share/end"):
        old = [start() for _ in range(12)]
        for s in old:
            assert s.recv(7, socket.MSG_PEEK) == b"+PONG\r\n"
        new = []
        for i, s in enumerate(old):
            time.sleep(0.01)
            if i % 3:
                s.recv(7)
            s.sendall(b"PI")
            (reset if i % 2 else socket.socket.close)(s)
            start().close()
            new.append(start())
        for s in new:
            assert s.recv(7) == b"+PONG\r\n"
            s.close()
        count += 1
    assert count


def outside():
    """Holds the other ends. The first letter from the application says what to do with a connection."""
    listeners = [socket.create_server(("", PORT)), socket.create_server(PATH, family=socket.AF_UNIX)]
    held = [os.open(FIFO, os.O_RDWR), socket.create_server(PATH + ".idle", family=socket.AF_UNIX)]
    while True:
        for listener in select.select(listeners, [], [])[0]:
            s = listener.accept()[0]
            if s.recv(1, socket.MSG_PEEK) == b"r":
                s.send(b"unread")
                reset(s)
            else:
                held.append(s)


def outcome(fd):
    try:
        return os.read(fd, 100).decode() or "end"
    except OSError as e:
        return errno.errorcode[e.errno]


def application():
    """Answers the questions `woken`, `inner` and `pending` on port 7000."""
    def call(to, word=b"hold"):
        s = connect(to)
        s.send(word)
        return s

    def read(name, fd):
        woken[name] = outcome(fd)

    def wait(name, fd):
        poller = select.epoll()
        poller.register(fd, select.EPOLLIN | select.EPOLLOUT | select.EPOLLET)

        def loop():
            while poller.poll()[0][1] == select.EPOLLOUT:
                pass
            read(name + "-epoll", fd)
        threading.Thread(target=loop).start()

    def inner():
        for a, b in pairs:
            assert b.recv(100) == b"queued"
            a.send(b"queued")
        assert len(full[1].recv(filled, socket.MSG_WAITALL)) == filled
        assert backlog.accept()[0].recv(100) == b"waiting"
        return "intact"

    def pending():
        errors = [errno.errorcode.get(s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), "none") for s in failed]
        return " ".join(errors + [outcome(udp.fileno()), outcome(slave), str(len(os.read(watch, 100)))])

    woken = {}
    for number in signal.SIGCONT, signal.SIGCHLD:
        signal.signal(number, lambda n, _: woken.update(signal=n))
    if not os.fork():
        signal.pause()
        os._exit(0)

    own = socket.create_server(("127.0.0.1", 7002))
    pairs = [socket.socketpair(), (connect("127.0.0.1:7002"), own.accept()[0])]
    for a, _ in pairs:
        a.send(b"queued")
    full = connect("127.0.0.1:7002"), own.accept()[0]
    filled = full[0].send(bytes(20 << 20), socket.MSG_DONTWAIT)
    backlog = socket.create_server("/run/own.sock", family=socket.AF_UNIX)
    call("/run/own.sock", b"waiting").detach()

    udp, refused = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    udp.bind(("127.0.0.1", 7003))
    udp.sendto(b"datagram", udp.getsockname())
    refused.connect(("127.0.0.1", 7004))
    refused.send(b"x")
    failed = [call(f"127.0.0.1:{PORT}", b"reset"), call(PATH, b"reset"), refused]
    master, slave = os.openpty()
    tty.setraw(slave)
    os.write(master, b"typed")
    libc = ctypes.CDLL(None)
    watch = libc.inotify_init()
    libc.inotify_add_watch(watch, b"/dev/shm", 0x100)
    os.mkdir("/dev/shm/new")

    control = socket.create_server(("", 7000))
    threading.Thread(target=read, args=("fifo", os.open(FIFO, os.O_RDONLY))).start()
    # The last connection has the highest fd, which CRIU sees.
    for name, to in ("unix", PATH), ("unaccepted", PATH + ".idle"), ("node", f"10.77.0.1:{PORT}"), ("loopback", f"127.0.0.1:{PORT}"):
        wait(name, call(to).detach())
        threading.Thread(target=read, args=(name, call(to).detach())).start()
    answers = {"inner": inner, "pending": pending, "woken": lambda: " ".join(f"{k}={woken[k]}" for k in sorted(woken)) or "none"}
    while True:
        with control.accept()[0] as s:
            s.sendall(answers[s.recv(100).decode().strip()]().encode())


def mqtt(to, action):
    """Each action is one connection with a persistent session."""
    def text(value):
        return struct.pack("!H", len(value)) + value

    def receive():
        return s.recv(s.recv(2, socket.MSG_WAITALL)[1], socket.MSG_WAITALL)

    def exchange(kind, body):
        s.sendall(bytes([kind, len(body)]) + body)
        return receive()

    signal.alarm(20)
    s = connect(to)
    assert exchange(0x10, text(b"MQTT") + b"\4\0\0\0" + text(b"writer" if action == "publish" else b"reader"))[1] == 0
    if action == "subscribe":
        exchange(0x82, b"\0\1" + text(b"t") + b"\1")
    elif action == "publish":
        exchange(0x32, text(b"t") + b"\0\1queued")
    else:
        print(receive()[5:].decode())


globals()[sys.argv[1]](*sys.argv[2:])
