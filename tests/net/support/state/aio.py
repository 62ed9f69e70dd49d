# SPDX-License-Identifier: GPL-2.0
"""Single Linux AIO requests for the tests."""
import ctypes
import mmap
import os
import struct
import time

PREAD, PWRITE, POLL = 0, 1, 5
SETUP, DESTROY, SUBMIT, GET_EVENTS = (206, 207, 209, 208) if os.uname().machine == "x86_64" else (0, 1, 2, 4)
libc = ctypes.CDLL(None, use_errno=True)
page = mmap.mmap(-1, 4096, flags=mmap.MAP_PRIVATE)  # aligned for O_DIRECT
page.write(os.urandom(4096))


def address_of(buffer):
    return ctypes.addressof(ctypes.c_char.from_buffer(buffer))


def await_tracker(buffer):
    """Changes a page, and waits until a round of the memory tracker has protected it again."""
    buffer[0] ^= 1
    with open("/proc/self/pagemap", "rb", 0) as pagemap:
        while not int.from_bytes(os.pread(pagemap.fileno(), 8, address_of(buffer) // 4096 * 8), "little") >> 57 & 1:
            time.sleep(0.01)


def setup():
    context = ctypes.c_ulong()
    assert libc.syscall(SETUP, 1, ctypes.byref(context)) == 0
    return context


def submit(context, opcode, fd, buffer, offset=0):
    """For POLL, `buffer` has the events."""
    address, size = (buffer, 0) if opcode == POLL else (address_of(buffer), len(buffer))
    request = ctypes.create_string_buffer(struct.pack("16xHhIQQq16x", opcode, 0, fd, address, size, offset))
    assert libc.syscall(SUBMIT, context, 1, ctypes.byref(ctypes.c_void_p(ctypes.addressof(request)))) == 1


def result(context):
    """Waits for one completion. An interruption is a failure."""
    event = ctypes.create_string_buffer(32)
    assert libc.syscall(GET_EVENTS, context, 1, 1, event, None) == 1, os.strerror(ctypes.get_errno())
    return struct.unpack("16xq8x", event)[0]
