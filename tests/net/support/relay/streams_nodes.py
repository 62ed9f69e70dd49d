# SPDX-License-Identifier: GPL-2.0
"""Run two ssi-streams instances without a cluster. Each has its own /run and network namespace, and this
module replaces netd.
"""
import array
import atexit
import json
import os
import resource
import socket
import struct
import subprocess
import sys
import threading
import time

TAKE, GIVE, LEAVES, STAYS, WENT, RUNS, CARRIER = 1, 2, 3, 4, 5, 6, 8
PART, MEET, PACKETS, LIST = 10, 11, 12, 14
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

    def ask(self, op, fds=(), inode=0, node=b"", app=b"many"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
            s.connect(self.socket)
            rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", fds))] if fds else []
            s.sendmsg([struct.pack("=III64s64s", 1, op, inode, app, node)], rights)
            answer, came, _, _ = s.recvmsg(4, socket.CMSG_SPACE(4))
            err = struct.unpack("=i", answer)[0]
            if err:
                sys.exit(f"request {op}: {os.strerror(-err)}")
            return struct.unpack("=i", came[0][2])[0] if came else None

    def enter(self):
        """Switch this thread to the node's network namespace."""
        with open(f"/proc/{self.process.pid}/ns/net") as net:
            os.setns(net.fileno(), os.CLONE_NEWNET)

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


def be_netd(path, nodes):
    """Serve stream requests in place of netd. A stream for an application leads to the last node, and a
    stream for a node leads to that node.
    """
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    listener.listen(100)

    def answer():
        while True:
            c, _ = listener.accept()
            line = c.makefile().readline()
            ends = socket.socketpair()
            if "stream-carrier" in line:
                nodes[-1].ask(CARRIER, [ends[1].fileno()])
                node = nodes[-1].name
            elif "stream-node" in line:
                to = next(n for n in nodes if f'"{n.name.decode()}"' in line)
                node = to.name
                to.ask(PACKETS, [ends[1].fileno()], node=next(n.name for n in nodes if n is not to))
            else:
                node = None
            if node:
                result = json.dumps({"result": [{"state": "stream", "node": node.decode()}]}) + "\n"
                socket.send_fds(c, [result.encode()], [ends[0].fileno()])
            for s in (*ends, c):
                s.close()
    threading.Thread(target=answer, daemon=True).start()


def round_trips(program, app, seconds=1.0):
    n, until = 0, time.monotonic() + seconds
    while time.monotonic() < until:
        for a, b in ((program, app), (app, program)):
            a.send(b"x")
            b.recv(1)
        n += 1
    return int(n / seconds)
