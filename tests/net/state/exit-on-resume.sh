#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application survives if one of its processes exits or calls exec as soon as its first thread
# resumes, while CRIU is still releasing the other threads. The parent keeps the /proc directories of its exited
# children open.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

cat >"$NETDIR/share/leave" <<'END'
import os, threading, time
def node(): return os.stat("/proc/self/ns/net").st_ino
threading.stack_size(1 << 16)
for n in range(100):
    child = os.fork()
    if not child:
        for _ in range(300): threading.Thread(target=time.sleep, args=(9999,)).start()
        first = node()
        print("ready", n, flush=True)
        while node() == first: pass
        if n % 2: os.execv("/bin/true", ["true"])
        os._exit(0)
    os.open("/proc/%d" % child, os.O_RDONLY)
    assert os.wait()[1] == 0
END
ready() { on n1 netctl logs leave | has -x "ready $1"; }
on n1 ssi-run --detach --name leave python3 /share/leave
n=0
for to in n2 n3 n1 n2; do
	wait_for "child $n starts its threads" 10 ready $n
	on n1 netctl migrate leave $to
	n=$((n + 1))
done
wait_for "the last child exits" 10 ready $n
