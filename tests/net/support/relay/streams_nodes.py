# SPDX-License-Identifier: GPL-2.0
"""Run ssi-streams instances without a cluster. Each has its own /run and network namespace, and this
module replaces netd.
"""
import array
import atexit
import contextlib
import ctypes
import json
import os
import resource
import socket
import struct
import subprocess
import sys
import threading
import time

TAKE, GIVE, LEAVES, STAYS, WENT, RUNS, UNDONE = range(1, 8)
PART, MEET, PACKETS, LIST = 10, 11, 12, 14
PIDFD_GETFD = 438
BEGIN = """mount -t tmpfs run /run && mkdir /run/netssi && mount -t bpf bpf /sys/fs/bpf && ip link set lo up && exec "$@" """


def may_open(files):
    """Try to raise RLIMIT_NOFILE to `files`, and return the resulting limit."""
    had = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(had, files), max(had, files)))
    except (OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (had, had))
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


class Node:
    def __init__(self, program, name, netd):
        self.name = name.encode()
        self.process = subprocess.Popen(["unshare", "-mn", "sh", "-c", BEGIN, "-", program, name],
                                        env={**os.environ, "NETSSI_SOCKET": netd})
        atexit.register(self.process.kill)
        self.socket = f"/proc/{self.process.pid}/root/run/netssi/streams.sock"
        while not os.path.exists(self.socket):
            time.sleep(0.01)
        self.ask(STAYS)  # the reply comes when the BPF maps are loaded

    def ask(self, op, fds=(), inode=0, node=b"", app=b"many", may_fail=False):
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
            s.connect(self.socket)
            rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", fds))] if fds else []
            s.sendmsg([struct.pack("=III64s64s116x", 1, op, inode, app, node)], rights)
            answer, came, _, _ = s.recvmsg(4, socket.CMSG_SPACE(4))
            err = struct.unpack("=i", answer)[0]
            if err and not may_fail:
                sys.exit(f"request {op}: {os.strerror(-err)}")
            return struct.unpack("=i", came[0][2])[0] if came else None

    def enter(self):
        """Switch this thread to the node's network namespace."""
        with open(f"/proc/{self.process.pid}/ns/net") as net:
            os.setns(net.fileno(), os.CLONE_NEWNET)

    def cut_wire(self, rng):
        """Break a connection to another node."""
        with contextlib.suppress(OSError), os.fdopen(os.pidfd_open(self.process.pid)) as process:
            for fd in rng.sample(fds := os.listdir(f"/proc/{self.process.pid}/fd"), len(fds)):
                own = ctypes.CDLL(None).syscall(PIDFD_GETFD, process.fileno(), int(fd), 0)
                if own >= 0 and os.fstat(own).st_ino in Netd.wires:
                    with socket.socket(fileno=own) as s:
                        s.shutdown(socket.SHUT_RDWR)
                    return
                os.close(own)

    def cpu(self):
        """Return the CPU time of ssi-streams in seconds."""
        with open(f"/proc/{self.process.pid}/stat") as f:
            return sum(map(int, f.read().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def memory(self):
        """Return the bytes used by ssi-streams and its BPF maps."""
        with open(f"/proc/{self.process.pid}/status") as f:
            own = next(int(line.split()[1]) for line in f if line.startswith("RssAnon")) * 1024
        return own + sum(self.maps())

    def maps(self):
        of = f"/proc/{self.process.pid}"
        for fd in os.listdir(of + "/fd"):
            if os.path.realpath(f"{of}/fd/{fd}").endswith("bpf-map"):  # the fd may have been closed
                with open(f"{of}/fdinfo/{fd}") as f:
                    yield next(int(line.split()[1]) for line in f if line.startswith("memlock"))


class Netd:
    """Answer the queries of all nodes. `places` has the node of each application, or None while it migrates."""
    wires = set()  # their inodes

    def __init__(self, path, nodes):
        self.nodes, self.places = nodes, {}
        self.listener = socket.create_server(path, family=socket.AF_UNIX, backlog=100)
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            with self.listener.accept()[0] as c, contextlib.suppress(OSError, StopIteration, ValueError):
                self.answer(c, **json.loads(c.makefile().readline()))

    def answer(self, c, cmd, args):
        def reply(state, node, fds=()):
            socket.send_fds(c, [json.dumps({"result": [{"state": state, "node": node}]}).encode() + b"\n"], fds)
        if cmd == "stream-peer":
            reply("there" if self.places.get(args["app"]) else "later", self.places.get(args["app"]))
        elif cmd == "stream-carrier":
            reply("there", args["node"])
        elif cmd == "stream-node":
            pid = struct.unpack("iii", c.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
            source = next(n for n in self.nodes if n.process.pid == pid)
            target = next(n for n in self.nodes if n.name.decode() == args["node"])
            near, far = socket.socketpair()
            self.wires.add(os.fstat(near.fileno()).st_ino)
            with far:
                target.ask(PACKETS, [far.fileno()], node=source.name, may_fail=True)
            with near:
                reply("stream", args["node"], [near.fileno()])

def round_trips(program, app, seconds=1.0):
    n, until = 0, time.monotonic() + seconds
    while time.monotonic() < until:
        for a, b in ((program, app), (app, program)):
            a.send(b"x")
            b.recv(1)
        n += 1
    return int(n / seconds)
