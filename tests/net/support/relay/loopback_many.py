# SPDX-License-Identifier: GPL-2.0
"""loopback_many.py SSI-STREAMS: print the memory cost per loopback connection split across nodes.

The script registers the maximum number of connections. ssi-streams trusts the request, so no real
connections are needed.
"""
import array
import contextlib
import atexit
import json
import os
import re
import socket
import struct
import subprocess
import sys
import tempfile
import time

PROGRAM = sys.argv[1]
PART, AT_ONCE = 10, 4096  # STREAMS_PART and the entries per request
BEGIN = """mount -t tmpfs run /run && mkdir /run/netssi && mount -t bpf bpf /sys/fs/bpf && ip link set lo up && exec "$@" """

with open(os.path.dirname(__file__) + "/../../../../bpf/loopback/loopback_pair.h", encoding="ascii") as header:
    PAIRS, PLACES = (int(n) for n in re.findall(r"define LOOPBACK_PAIRS\s+(\d+)|define LOOPBACK_PLACES\s+(\d+)", header.read()) for n in n if n)

process = subprocess.Popen(["unshare", "-mn", "sh", "-c", BEGIN, "-", PROGRAM, "n1"])
atexit.register(process.kill)
at = f"/proc/{process.pid}/root/run/netssi/streams.sock"
while not os.path.exists(at):
    if process.poll() is not None:
        sys.exit("ssi-streams has exited")
    time.sleep(0.01)


def memory():
    """Return the bytes used by ssi-streams and its BPF maps."""
    maps = {}
    with open(f"/proc/{process.pid}/status", encoding="ascii") as f:
        own = next(int(line.split()[1]) for line in f if line.startswith("RssAnon")) * 1024
    for fd in os.listdir(f"/proc/{process.pid}/fdinfo"):
        says = {}  # ssi-streams closes the fds of a request after its reply
        with contextlib.suppress(FileNotFoundError), open(f"/proc/{process.pid}/fdinfo/{fd}", encoding="ascii") as f:
            says = dict(line.split(":", 1) for line in f if ":" in line)
        if "map_id" in says:
            maps[says["map_id"]] = int(says["memlock"])
    return own + sum(maps.values())


def part(app, entries):
    """Send STREAMS_PART, as a supervisor does while its application is frozen."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s, tempfile.TemporaryFile() as f:
        f.write(json.dumps(entries).encode())
        f.flush()
        s.connect(at)
        s.sendmsg([struct.pack("=III64s64s116x", 1, PART, 0, app.encode(), b"")],
                  [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [f.fileno()]))])
        (err,) = struct.unpack("=i", s.recv(4))
        if err:
            sys.exit(f"{app}: {os.strerror(-err)}")


for i in range(0, PLACES, AT_ONCE):
    part(f"datagrams{i}", [{"own": f"127.0.0.1:{10000 + i + n}"} for n in range(AT_ONCE)])
before = memory()
for i in range(0, PAIRS, AT_ONCE):
    part(f"connections{i}", [{"own": f"127.0.{n // 50000}.1:{10000 + n % 50000}", "other": "127.0.0.1:5432"} for n in range(i, i + AT_ONCE)])
print("bytes_each", (memory() - before) // PAIRS, flush=True)
