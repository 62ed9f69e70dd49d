# SPDX-License-Identifier: GPL-2.0
"""late_requests.py FILE MODE: submits AIO requests to a hanging disk at SIGUSR1, and checks them at the next one.

The disk serves its requests in order, so the read waits behind the write. The write goes to a preallocated range,
which the sender can read without the disk. MODE says how the write ends:

  reaped     the program takes its event
  destroyed  a thread calls io_destroy()
  exited     its submitter, a child, exits
"""
import mmap
import os
import signal
import sys
import threading

import aio

OFFSET = 1 << 19
path, mode = sys.argv[1:]
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
memory = mmap.mmap(-1, 32 << 20, flags=mmap.MAP_PRIVATE)
memory.write(b"x" * len(memory))
buffer, probe = memoryview(memory)[:4096], memoryview(memory)[-4096:]
fd, context = os.open(path, os.O_RDWR | os.O_DIRECT), aio.setup()


def submit_write(to):
    aio.submit(to, aio.PWRITE, fd, aio.page, OFFSET)
    return to


print("ready")
signal.sigwait([signal.SIGUSR1])
if mode == "reaped":
    submit_write(context)
    aio.submit(context, aio.PREAD, fd, buffer)
elif mode == "destroyed":
    destroyer = threading.Thread(target=lambda: aio.libc.syscall(aio.DESTROY, submit_write(aio.setup())))
    destroyer.start()
elif os.fork() == 0:
    submit_write(aio.setup())
    os._exit(0)
for _ in range(0 if mode == "destroyed" else 2):  # the tracker would wait for io_destroy()
    aio.await_tracker(probe)
print("submitted")

if mode == "reaped":
    assert aio.result(context) + aio.result(context) == 8192
elif mode == "destroyed":
    destroyer.join()
else:
    os.wait()
print("completed")
signal.sigwait([signal.SIGUSR1])
with open(path, "rb") as file:
    table = file.read()
print("read:", mode != "reaped" or buffer == table[:4096], "written:", table[OFFSET:][:4096] == aio.page[:])
signal.pause()
