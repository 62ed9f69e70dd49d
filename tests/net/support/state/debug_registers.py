# SPDX-License-Identifier: GPL-2.0
"""debug_registers.py PID: occupy all hardware breakpoints of a process and its later children, until the process exits."""
import ctypes
import errno
import os
import platform
import select
import struct
import sys

PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}[platform.machine()]
TYPE_BREAKPOINT, ON_EXECUTE = 5, 4
INHERIT, EXCLUDE_KERNEL = 1 << 1, 1 << 5
UNUSED_ADDRESS = 4096

libc = ctypes.CDLL(None, use_errno=True)
pid = int(sys.argv[1])
os.closerange(3, 1024)  # the peers of CRIU's descriptors must see when CRIU closes them
process = os.pidfd_open(pid)
attr = struct.pack("II32xQ4xIQQ", TYPE_BREAKPOINT, 72, INHERIT | EXCLUDE_KERNEL, ON_EXECUTE, UNUSED_ADDRESS, 8)
while libc.syscall(PERF_EVENT_OPEN, attr, pid, -1, -1, 0) >= 0:
    pass
assert ctypes.get_errno() == errno.ENOSPC, os.strerror(ctypes.get_errno())
print("occupied", flush=True)
if os.fork() == 0:
    os.closerange(0, 3)
    select.select([process], [], [])
