# SPDX-License-Identifier: GPL-2.0
"""Mounts a FUSE file system on the file PATH. It consists of one file, which discards what is written to it."""
import ctypes
import errno
import os
import stat
import struct
import sys

GETATTR, OPEN, WRITE, INIT = 3, 14, 16, 26

device = os.open("/dev/fuse", os.O_RDWR)
options = f"fd={device},rootmode={stat.S_IFREG:o},user_id=0,group_id=0,default_permissions"
assert ctypes.CDLL(None).mount(b"file", sys.argv[1].encode(), b"fuse", 0, options.encode()) == 0
while True:
    request = os.read(device, 1 << 20)
    operation, unique = struct.unpack_from("=4xIQ", request)
    body = {INIT: struct.pack("=II12xI40x", 7, 31, 4096),
            GETATTR: struct.pack("=16xQ52xII20x", 1, stat.S_IFREG | 0o644, 1),
            OPEN: bytes(16),
            WRITE: request[56:60] + bytes(4)}.get(operation, b"")
    os.write(device, struct.pack("=IiQ", 16 + len(body), 0 if body else -errno.ENOSYS, unique) + body)
