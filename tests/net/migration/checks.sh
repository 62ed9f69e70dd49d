#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the checks before a migration: they do not disturb any program, can be listed and cancelled, and
# agree with the migration that follows.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

prints() { on n1 netctl logs "$1" | has "$2"; }
over() { on n1 netctl signal "$1" KILL; wait_get n1 apps "map(select(.app == \"$1\")) | length" 0; }
dry_run_refuses()
{
	assert_fails 1 on n1 netctl migrate "$1" n2 --dry-run >"$TMP/out" 2>&1
	assert_match "$(cat "$TMP/out")" "$2"
}

step "a dry run breaks no lease of the application"
# The program prints a line for each broken lease, and the state of its leases on SIGUSR1.
cat >"$NETDIR/share/leases" <<'X'
import fcntl, os, signal, sys
kind = {"r": (os.O_RDONLY, fcntl.F_RDLCK), "w": (os.O_RDWR, fcntl.F_WRLCK), "x": (os.O_RDONLY, fcntl.F_WRLCK)}
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO, signal.SIGUSR1])
held = [(os.open(a[1:], kind[a[0]][0]), kind[a[0]][1]) for a in sys.argv[1:]]
for fd, lease in held:
    fcntl.fcntl(fd, fcntl.F_SETLEASE, lease)
print("ready", flush=True)
signal.sigwait([signal.SIGUSR1])
print("intact" if all(fcntl.fcntl(fd, fcntl.F_GETLEASE) == lease for fd, lease in held) else "broken", flush=True)
signal.pause()
X
for node in n1 n2; do
	on $node sh -c 'mkdir -p /opt; for f in /var/lib/leased /share/leased /opt/leased; do seq 100 >$f; done; echo 1 >/run/leased'
done
on n1 ssi-run --detach --calls all --name holder python3 /share/leases w/var/lib/leased w/share/leased w/run/leased x/opt/leased
wait_for "the leases" 10 prints holder ready
dry_run_refuses holder 'a file lease'
on n1 netctl signal holder USR1
wait_for "the program's answer" 10 prints holder 'intact\|broken'
prints holder intact || fail "the dry run broke a lease"
over holder

step "... and no lease of a program on the target node"
on n2 ssi-run --detach --calls all --name holder python3 /share/leases r/var/lib/leased
on n1 ssi-run --detach --name locker sh -c 'exec 3</var/lib/leased; flock -s 3; echo ready; exec sleep 1000'
wait_for "the lease" 10 prints holder ready
wait_for "the lock" 10 prints locker ready
assert_match "$(on n1 netctl migrate locker n2 --dry-run --accept file-differs)" 'note: /var/lib/leased: .*holds a lease'
on n1 netctl signal holder USR1
wait_for "the program's answer" 10 prints holder 'intact\|broken'
prints holder intact || fail "the dry run broke a lease"
over holder

step "a running check is listed on every node and can be cancelled"
on n1 pkill -STOP -x ssi-run
for how in dry-run checking; do
	# shellcheck disable=SC2046
	on n1 netctl migrate locker n2 $([ $how != dry-run ] || echo --dry-run) 2>"$TMP/err" &
	wait_get n2 moves '.[] | "\(.app) \(.from) \(.to) \(.step)"' "locker n1 n2 $how"
	on n2 netctl cancel locker | has cancelled
	assert_fails 1 wait $!
	assert_match "$(cat "$TMP/err")" 'was cancelled'
	assert_eq "$(get n1 moves length)" 0
done
on n1 pkill -CONT -x ssi-run
over locker

step "a library of the same size with other content is refused before the freeze, and a data file is a loss"
for node in n1 n2; do
	on $node sh -c "mkdir -p /srv/venv; cp /usr/bin/sleep /srv/venv/; echo $node >/srv/venv/data"
done
on n2 sh -c 'printf x | dd of=/srv/venv/sleep bs=1 seek=9000 conv=notrunc status=none'
on n1 ssi-run --detach --name venv sh -c 'exec 3</srv/venv/data; exec /srv/venv/sleep 1000'
wait_for "the program" 10 on n1 pgrep -f '^/srv/venv/sleep'
dry_run_refuses venv '/srv/venv/sleep: n2: this executable or library differs'
on n1 netctl checkpoint venv /share/venv --leave-running
on n2 cp /usr/bin/sleep /srv/venv/
loses file-differs venv n2 '/srv/venv/data: .*this open file has other content'
over venv

step "... also for a restore"
on n2 sh -c 'printf x | dd of=/srv/venv/sleep bs=1 seek=9000 conv=notrunc status=none'
wait_for "the end of its supervisor" 10 on n2 sh -c '! pgrep -x ssi-run'
assert_fails 1 on n2 netctl restore /share/venv 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'cannot be restored: /srv/venv/sleep: this executable or library differs'

step "a checkpoint's refusal names the operation"
on n1 ssi-run --detach --name device sh -c 'exec 3</dev/kmsg; echo ready; exec sleep 1000'
wait_for "the program" 10 prints device ready
assert_fails 1 on n1 netctl checkpoint device /var/tmp/device 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'cannot be checkpointed: .*an open device'
over device

step "a final checkpoint can follow one that left the application running"
on n1 mkdir /srv/job
on n1 ssi-run --detach --name job --data /srv/job sh -c 'echo ready; exec sleep 1000'
wait_for "the program" 10 prints job ready
on n1 netctl checkpoint job /var/tmp/job --leave-running
assert_eq "$(on n1 netctl checkpoint job /var/tmp/job -j | jq -r '.[0].notes | type')" array
wait_for "the end of its supervisor" 10 on n1 sh -c '! pgrep -x ssi-run'
on n1 netctl restore /var/tmp/job
over job

step "the dynamic loader's cache may differ between the nodes"
on n2 sh -c 'echo padding >>/etc/ld.so.cache'
on n1 ssi-run --detach --name loader python3 -uc '
import mmap, os, time
cache = mmap.mmap(os.open("/etc/ld.so.cache", os.O_RDONLY), 0, prot=mmap.PROT_READ)
print("ready")
time.sleep(1000)'
wait_for "the program" 10 prints loader ready
on n1 netctl migrate loader n2 | has 'migrated to n2'
over loader

step "... also while the application keeps starting programs"
on n1 ssi-run --detach --name loader sh -c 'while /bin/true; do :; done'
for ((i = 1; i <= 30; i++)); do
	on n1 netctl migrate loader n$((i % 2 + 1)) | has 'migrated to'
done
over loader

step "a sparse file may grow while its data directory is copied"
on n1 mkdir /srv/core
on n1 ssi-run --detach --name core --data /srv/core python3 -uc '
import os
fd = os.open("/srv/core/core", os.O_RDWR | os.O_CREAT)
print("ready")
while True:
    for at in range(0, 32 << 20, 16384):
        os.pwrite(fd, b"x", at)
    assert all(os.pread(fd, 2, at) == b"x\0" for at in range(0, 31 << 20, 16384))
    os.ftruncate(fd, 0)'
wait_for "the program" 10 prints core ready
for ((i = 1; i <= 20; i++)); do
	on n1 netctl migrate core n$((i % 2 + 1)) | has 'migrated to'
done
over core

step "a dry run examines a socket that 256 workers share only once"
on n1 ssi-run --detach --name workers python3 -uc '
import os, socket, time
channels = [socket.socketpair() for _ in range(256)]
for _ in channels:
    if not os.fork():
        break
else:
    print("ready")
time.sleep(1000)'
wait_for "the workers" 60 prints workers ready
# Each examination reads at least one netlink reply or file, so the number of reads shows the cost.
reads() { on n1 sh -c 'sed -n "s/^syscr: //p" "/proc/$(pgrep -ox ssi-run)/io"'; }
before=$(reads)
time on n1 netctl migrate workers n2 --dry-run
[ $(($(reads) - before)) -lt $((256 * 512)) ] || fail "the supervisor read $(($(reads) - before)) times"
