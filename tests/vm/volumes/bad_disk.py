# SPDX-License-Identifier: GPL-2.0
"""bad_disk.py IMAGE NODE [BLOCK...]: provides the block device NODE with the content of IMAGE.

Every read of the given 4 KiB blocks fails, even after a write. A later call replaces the list. The guests have no dmsetup.
"""
import fcntl
import os
import stat
import struct
import subprocess
import sys

DEV_CREATE, DEV_RESUME, TABLE_LOAD = 3, 6, 9
HEADER = struct.Struct("=3I2IIiIIIQ128s129s7x")  # struct dm_ioctl
TARGET = struct.Struct("=QQiI16s96s")  # struct dm_target_spec and its parameters
DEVICE_FIELD = 10
SECTORS = 8  # in a block


def control(command: int, name: str, targets: list[bytes]) -> int:
    """Returns the device's number."""
    body = b"".join(targets)
    size = HEADER.size + len(body)
    request = bytearray(HEADER.pack(4, 0, 0, size, HEADER.size, len(targets), 0, 0, 0, 0, 0, name.encode(), b"") + body)
    with open("/dev/mapper/control", "rb", buffering=0) as mapper:
        fcntl.ioctl(mapper, 3 << 30 | HEADER.size << 16 | 0xFD << 8 | command, request)
    return int(HEADER.unpack_from(request)[DEVICE_FIELD])


def table(loop: str, blocks: int, bad: set[int]) -> list[bytes]:
    edges = sorted({0, blocks} | bad | {block + 1 for block in bad})
    targets = []
    for first, end in zip(edges, edges[1:]):
        kind, options = (b"flakey", " 0 1 1 error_reads") if first in bad else (b"linear", "")
        parameters = f"{loop} {first * SECTORS}{options}".encode()
        targets.append(TARGET.pack(first * SECTORS, (end - first) * SECTORS, 0, TARGET.size, kind, parameters))
    return targets


def main() -> None:
    image, node, *bad = sys.argv[1:]
    name = os.path.basename(node)
    loop = subprocess.check_output(["losetup", "--find", "--show", "--nooverlap", image], text=True).strip()
    device = 0 if os.path.exists(node) else control(DEV_CREATE, name, [])
    control(TABLE_LOAD, name, table(loop, os.path.getsize(image) // 4096, set(map(int, bad))))
    control(DEV_RESUME, name, [])
    if device:
        os.mknod(node, stat.S_IFBLK | 0o600, device)


main()
