# SPDX-License-Identifier: GPL-2.0
"""lossy.py NAME CASE...: a program whose migration would lose state. It creates /share/NAME.ready when it is set up."""
import ctypes
import os
import resource
import select
import sys
import time

name = sys.argv[1]
netssi = ctypes.CDLL("/usr/local/lib/libnetssi.so.1")


def use_cpu():
    while time.process_time() < 0.3:
        pass


def limit():
    use_cpu()
    resource.setrlimit(resource.RLIMIT_CPU, (1000, resource.RLIM_INFINITY))


def directory():
    assert ctypes.CDLL(None).getdents64(os.open("/usr/bin", os.O_RDONLY), ctypes.create_string_buffer(512), 512) > 0


def subscribe():
    watch = ctypes.c_void_p()
    assert netssi.netssi_watch_new(ctypes.byref(watch), 30000) == 0
    return watch


def subscribers():
    for _ in range(33):
        next_notice(subscribe(), 1)


def next_notice(watch, timeout=None):
    notice = (ctypes.c_int * 64)()
    while netssi.netssi_watch_next(watch, notice) == 0:
        if not select.select([netssi.netssi_watch_fd(watch)], [], [], timeout)[0]:
            return None
    return notice[0]


def ready():
    open(f"/share/{name}.ready", "w").close()


def await_first_migration():
    watch = subscribe()
    next_notice(watch)
    ready()
    next_notice(watch)
    return watch


def late_limit():
    use_cpu()
    watch = await_first_migration()
    limit()
    netssi.netssi_watch_ready(watch)


def late_subscriber():
    first = await_first_migration()
    second = subscribe()
    next_notice(second)
    netssi.netssi_watch_free(first)
    while True:
        print(next_notice(second), flush=True)
        netssi.netssi_watch_ready(second)


for case in sys.argv[2:]:
    globals()[case]()
ready()
time.sleep(1e6)
