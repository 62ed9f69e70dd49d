#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application's IPC namespace is migrated if it is in use, and that a new one is created if
# it is empty.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

# ipc NODE CMD...: run CMD in the application's IPC namespace.
# shellcheck disable=SC2016
ipc() { on "$1" sh -c 'exec nsenter --ipc -t "$(pgrep -x -f "sleep 1234")" "$@"' - "${@:2}"; }
queues() { ipc "$1" ipcs -q | grep -c '^0x' || :; }
own() { ! [ "$(ipc "$1" readlink /proc/self/ns/ipc)" = "$(on "$1" readlink /proc/self/ns/ipc)" ]; }
move() { on n1 netctl migrate still "$1" >/dev/null; }

on n1 ssi-run --detach --name still sleep 1234 >/dev/null
step "an empty IPC namespace"
move n2
own n2 || fail "the application is in the host's IPC namespace"
assert_eq "$(queues n2)" 0

step "an IPC namespace with a message queue, then with a modified limit"
ipc n2 ipcmk -Q >/dev/null
move n1
own n1 || fail "the application is in the host's IPC namespace"
assert_eq "$(queues n1)" 1
ipc n1 ipcrm --all=msg
ipc n1 sysctl -qw kernel.msgmax=12345
move n2
assert_eq "$(ipc n2 sysctl -n kernel.msgmax)" 12345
assert_eq "$(queues n2)" 0

step "an IPC object that appears just before the freeze"
on n1 ssi-run --detach --name brief python3 -c 'import ctypes, time
libc = ctypes.CDLL(None)
print("ready", flush=True)
while True:
    queue = libc.msgget(0, 0o600)
    time.sleep(0.003)
    assert libc.msgctl(queue, 0, None) == 0  # IPC_RMID
    time.sleep(0.003)' >/dev/null
ready() { on n1 netctl logs brief | has ready; }
wait_for "the program" 30 ready
for n in n2 n1 n2 n1 n2 n1 n2 n1; do # each has a chance of one in four
	on n1 netctl migrate brief $n >/dev/null
done
assert_eq "$(get n1 apps 'map(select(.app == "brief"))[0].state')" running
on n1 netctl signal brief KILL

step "an application that uses a semaphore of the node is refused"
on n1 ssi-run --detach --name host --ipc host sh -c 'ipcmk -S 1; exec sleep 1000' >/dev/null
semaphore() { on n1 netctl logs host | sed -n 's/^Semaphore id: //p' | grep .; }
wait_for "the semaphore" 10 semaphore
at_exit "on n1 ipcrm -s $(semaphore)"
! on n1 netctl migrate host n2 --dry-run >"$TMP/out" 2>&1 || fail "the application can be migrated"
assert_match "$(cat "$TMP/out")" "shares the node's System V objects.*without --ipc host"
