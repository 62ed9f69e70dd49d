#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that nothing takes a reference to a TCP connection while its process runs. If the process closed the
# socket at that moment, epoll could report it once more. strace shows every access by the supervisor, its
# workers and netd during a dry run and during a migration.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000
tmpdir
FIRST=700 # nothing else has an fd from 700 to 799
on n1 ssi-run --detach --name server python3 -c '
import fcntl, socket
listener = socket.create_server(("", 6379))
while True:
    with listener.accept()[0] as s:
        fcntl.fcntl(s, fcntl.F_DUPFD, '$FIRST')
        fcntl.fcntl(0, fcntl.F_DUPFD, 900)'
wait_get n2 "ports :6379" length 1 60
on client python3 -c 'import socket, sys, time
all = [socket.create_connection((sys.argv[1], 6379)) for i in range(50)]
time.sleep(1000)' $VIP &
server=$(on n1 pgrep -x python3)
wait_for "the connections" 60 on n1 test -e /proc/"$server"/fd/949

on n1 pgrep '^(netd|ssi-run)' >"$TMP/traced"
: >"$TMP/trace"
# shellcheck disable=SC2046
on n1 strace -f -y -e trace=%file,pidfd_getfd,kcmp,getdents64,ptrace $(sed 's/^/-p /' "$TMP/traced") 2>"$TMP/trace" &
attached() { [ "$(grep -c attached "$TMP/trace")" -ge "$(wc -l <"$TMP/traced")" ]; }
wait_for "strace attaches" 30 attached
on n1 netctl migrate server n2 --dry-run
on n1 netctl migrate server n2
sed '/PTRACE_SEIZE/,$d' "$TMP/trace" >"$TMP/running"
grep -q 'PTRACE_SEIZE' "$TMP/trace" || fail "strace did not see the freeze"
grep -q '/fd/900"' "$TMP/running" || fail "strace did not see the check"
# The server has PID 3 in its namespace.
! grep -E -m 5 "getdents64\([0-9]+</proc/($server|3)/fd>|/fd(info)?[/>, \"]+7[0-9][0-9]\"|(pidfd_getfd|kcmp)\(.*, 7[0-9][0-9][,)]" "$TMP/running" ||
	fail "a connection of the running server was accessed"
