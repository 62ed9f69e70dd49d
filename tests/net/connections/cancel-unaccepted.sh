#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an unaccepted connection survives a cancel which arrives after the supervisor has taken it from the
# listener, but before it has saved it. A file lease stops the supervisor at that point.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

on n1 ssi-run --detach --name late python3 -Sc '
import signal, socket
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
listener = socket.create_server(("", 7001))
signal.sigwait([signal.SIGUSR1])
while True:
    with listener.accept()[0] as s: s.send(s.recv(9))'
wait_get n1 "ports :7001" length 1
on client bash -c "exec 3<>/dev/tcp/$VIP/7001; echo kept >&3; cat <&3" >"$TMP/reply" &
wait_for "the request is queued" 5 on n1 sh -c 'ss -Htn sport = :7001 | grep -Eq "^ESTAB +5 "'

# At this priority, the program takes the lease before CRIU has finished.
on n1 chrt -f -R 99 python3 -Sc '
import fcntl, os, signal, subprocess, time
signal.alarm(60)
migration = subprocess.Popen("netctl migrate late n2".split())
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
while not os.path.exists("/run/netssi/images/late/dump.log"): time.sleep(0.0005)
fd = os.open("/run/netssi/images/late/queued", os.O_RDONLY | os.O_CREAT)
fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_RDLCK)
signal.sigwait([signal.SIGIO])
cancel = subprocess.Popen("netctl cancel late".split())
while b"aborted" not in subprocess.check_output("netctl moves -j".split()): time.sleep(0.02)
os.close(fd)
assert (cancel.wait(), migration.wait()) == (0, 1)'
on n1 netctl signal late USR1
wait_for "the reply" 5 has kept "$TMP/reply"
