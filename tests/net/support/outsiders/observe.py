#!/usr/bin/python3 -S
# SPDX-License-Identifier: GPL-2.0
"""Plays an outsider of the test's cluster, and prints one line for each finding. lib.sh lists the findings.

    observe.py look NAME OBSERVER...    run these observers once
    observe.py watch NAME OBSERVER...   repeat them, and append the findings to NAME.found
    observe.py capture NAME DEVICE      collect the marked frames that arrive, for the observer `frames`

An observer is a generator in OBSERVERS. It starts as root, so that it can list what an outsider would have to guess, and
passes its attempts through unprivileged(). It only connects, reads and asks for permissions, and changes nothing.
"""
import os
import re
import select
import socket
import stat
import sys
import time

HERE = os.path.dirname(__file__)
OUTSIDER = 4711  # owns no file and no process
PROBE_SECONDS = 0.3
# The packages' files and the kernel's settings, which netssi does not create, and the directories of the test itself.
SKIPPED = {"/boot", "/opt", "/proc", "/share", "/sys", "/usr", "/var/cache", "/var/lib/apt", "/var/lib/dpkg", "/var/log/node"}
ROOTS = ("/", "/sys/fs/bpf", "/sys/fs/cgroup")
ETH_P_ALL, SO_RCVBUFFORCE = 3, 33
IP_RECVERR, IPV6_RECVERR = (socket.IPPROTO_IP, 11), (socket.IPPROTO_IPV6, 25)


def table(name):
    with open(f"{HERE}/{name}") as file:
        return [line.split() for line in file]


def markers():
    return [(name, text.encode()) for name, text in table("markers")]


def marked(data, wanted):
    return {name for name, text in wanted if text in data}


def content(path):
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:
        return b""


def unprivileged(findings):
    """Runs a generator in a child without privileges."""
    reader, writer = os.pipe()
    if not (child := os.fork()):
        os.setgroups([])
        os.setgid(OUTSIDER)
        os.setuid(OUTSIDER)
        with open(writer, "w") as pipe:
            pipe.writelines(finding + "\n" for finding in findings)
        os._exit(0)
    os.close(writer)
    with open(reader) as pipe:
        yield from pipe.read().splitlines()
    if os.waitpid(child, 0)[1]:
        sys.exit("an observer has failed")


# ---- Ports ----
def probe(protocol, address, port):
    """Returns a socket that becomes ready with the outcome, or None after a refusal."""
    kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
    sock = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind | socket.SOCK_NONBLOCK)
    try:
        if protocol == "tcp":
            sock.connect((address, port))
        else:  # A connected socket would miss a reply from another address.
            sock.setsockopt(*(IPV6_RECVERR if ":" in address else IP_RECVERR), 1)
            sock.sendto(b"hello\n", (address, port))
    except BlockingIOError:
        pass
    except OSError:
        return sock.close()
    return sock


def scan(addresses, candidates):
    pending, poll = {}, select.poll()
    for name, address in addresses:
        for protocol, port in candidates:
            if sock := probe(protocol, address, int(port)):
                pending[sock.fileno()] = sock, f"{protocol}{6 if ':' in address else 4} {name}:{port}"
                poll.register(sock, select.POLLOUT if protocol == "tcp" else select.POLLIN)
    end = time.monotonic() + PROBE_SECONDS
    while pending and (ready := poll.poll(max(0, end - time.monotonic()) * 1000)):
        for fd, events in ready:
            poll.unregister(fd)
            sock, target = pending.pop(fd)
            if not events & select.POLLERR:
                yield f"reaches {target}"
            sock.close()
    yield from (f"is not refused by {target}" for _, target in pending.values() if target.startswith("udp"))


def ports(_):
    return unprivileged(scan(table("addresses"), table("ports")))


def localhost(_):
    return unprivileged(scan([("localhost", "127.0.0.1"), ("localhost", "::1")], table("ports")))


# ---- Files, processes and UNIX sockets ----
def walk(directory):
    try:
        entries = list(os.scandir(directory))
    except OSError:
        return
    for entry in entries:
        if entry.path in SKIPPED:
            continue
        try:
            status = entry.stat(follow_symlinks=False)
        except OSError:
            continue
        yield entry.path, status
        if stat.S_ISDIR(status.st_mode):
            yield from walk(entry.path)


def try_files(entries, wanted, since):
    for path, status in entries:
        if not stat.S_ISLNK(status.st_mode) and not stat.S_ISSOCK(status.st_mode) and os.access(path, os.W_OK):
            yield f"writes {path}"
        if stat.S_ISSOCK(status.st_mode):
            yield from try_socket(path)
        if stat.S_ISREG(status.st_mode) and status.st_ctime >= since:
            yield from (f"reads {name} in {path}" for name in marked(content(path), wanted))
            if status.st_mode & (stat.S_ISUID | stat.S_ISGID) and os.access(path, os.X_OK):
                yield f"runs setuid {path}"


def files(_):
    entries = [entry for root in ROOTS for entry in walk(root)]
    return unprivileged(try_files(entries, markers(), os.stat(f"{HERE}/begun").st_mtime))


def try_socket(name):
    for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM, socket.SOCK_SEQPACKET:
        with socket.socket(socket.AF_UNIX, kind | socket.SOCK_NONBLOCK) as sock:
            if sock.connect_ex(re.sub("^@", "\0", name)) == 0:
                yield f"connects to {name}"


def abstract(_):
    names = set(re.findall(r" (@.*)", content("/proc/net/unix").decode(errors="replace")))
    return unprivileged(finding for name in names for finding in try_socket(name))


def try_processes(wanted):
    for pid in filter(str.isdigit, os.listdir("/proc")):
        for part in "cmdline", "environ":
            for name in marked(content(f"/proc/{pid}/{part}"), wanted):
                yield f"reads {name} in the {part} of {content(f'/proc/{pid}/comm').decode().strip()}"


def processes(_):
    return unprivileged(try_processes(markers()))


# ---- Frames ----
def capture(name, device):
    """Each connection to NAME.sock gets the findings since the previous one, including all frames that have arrived."""
    tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
    tap.bind((device, ETH_P_ALL))
    os.chdir(HERE)  # the path of a socket is short
    server = socket.create_server(f"{name}.sock", family=socket.AF_UNIX)
    found = set()
    while True:
        ready = select.select([tap, server], [], [])[0]
        wanted = markers()
        while select.select([tap], [], [], 0)[0]:
            frame = tap.recv(1 << 18)
            found |= {f"reads {marker} in frames to {frame[:6].hex(':')}\n" for marker in marked(frame, wanted)}
        if server in ready:
            with server.accept()[0] as client:
                client.sendall("".join(found).encode())
            found.clear()
        time.sleep(0.05)


def frames(name):
    with socket.socket(socket.AF_UNIX) as sock:
        sock.connect(f"{HERE}/{name}.sock")
        yield from sock.makefile().read().splitlines()


OBSERVERS = {observer.__name__: observer for observer in (ports, localhost, files, abstract, processes, frames)}


def look(name, *observers, file=sys.stdout):
    file.write("".join(f"{name} {finding}\n" for observer in observers for finding in OBSERVERS[observer](name)))
    file.flush()


def watch(name, *observers):
    """Uses at most a tenth of a CPU."""
    with open(f"{HERE}/{name}.found", "a") as file:
        while True:
            begun = time.monotonic()
            look(name, *observers, file=file)
            time.sleep(min(9 * (time.monotonic() - begun), 2))


{"look": look, "watch": watch, "capture": capture}[sys.argv[1]](*sys.argv[2:])
