#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that sleeping threads continue to sleep when the memory tracker attaches to their process, and
# after the restore, although the stack page below a thread's stack pointer may be missing.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
NODES=2 cluster_vip
on n1 netctl set lease_ms 20000

# Each thread sleeps at another depth, so some stack pointers are near the start of a page.
cat >"$NETDIR/share/sleepers.py" <<'END'
import ctypes, os, signal, threading, time

libc = ctypes.CDLL(None, use_errno=True)
ballast = os.urandom(48 << 20)

def sleep_at(depth):
    if depth:
        return list(map(sleep_at, [depth - 1]))
    libc.nanosleep((ctypes.c_long * 2)(100000, 0), None)
    print("woke:", os.strerror(ctypes.get_errno()), flush=True)

for depth in range(120):
    threading.Thread(target=sleep_at, args=[depth]).start()
print("ready", flush=True)
while not os.path.exists("/share/migrated"):
    time.sleep(0.1)
print("done", flush=True)
signal.pause()
END
logged() { on n1 netctl logs sleepers | has "$1"; }
on n1 ssi-run --detach --name sleepers python3 /share/sleepers.py
wait_for "the threads" 20 logged ready
on n1 netctl migrate sleepers n2
touch "$NETDIR/share/migrated"
wait_for "the main thread" 20 logged "done"
on n1 netctl logs sleepers | lacks woke || fail "threads have woken"
