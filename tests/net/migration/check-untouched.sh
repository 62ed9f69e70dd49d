#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that nothing takes a reference to a TCP connection while its process runs. If the process closed the
# socket at that moment, epoll could report it once more. strace shows every access by the supervisor, its
# workers and netd during a dry run, during a migration with pre-copy of memory and data, and on the target afterwards.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000
tmpdir
FIRST=700 # nothing else has an fd from 700 to 799
on n1 mkdir /srv/data
on n1 ssi-run --detach --name server --data /srv/data python3 -c '
import fcntl, signal, socket, threading
def spin():
    while True: pass
ballast = b"x" * (20 << 20)
threading.Thread(target=spin).start()
signal.signal(signal.SIGUSR1, lambda *_: socket.create_server("/run/late", family=socket.AF_UNIX).detach())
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

attached() { [ "$(grep -c attached "$TMP/$1")" -ge "$(wc -l <"$TMP/traced")" ]; }
trace()
{
	on "$1" pgrep '^(netd|ssi-run)' >"$TMP/traced"
	: >"$TMP/$1"
	# shellcheck disable=SC2046
	on "$1" strace -f -y -e trace=%file,pidfd_getfd,kcmp,getdents64,ptrace $(sed 's/^/-p /' "$TMP/traced") 2>"$TMP/$1" &
	wait_for "strace attaches" 30 attached "$1"
}

# The server has PID 3 in its namespace.
untouched()
{
	! grep -E -m 5 "getdents64\([0-9]+</proc/($server|3)/fd>|/fd(info)?[/>, \"]+7[0-9][0-9]\"|(pidfd_getfd|kcmp)\(.*, 7[0-9][0-9][,)]" "$1" ||
		fail "a connection of the running server was accessed"
	grep -q '/fd/900"' "$1" || fail "strace did not see the search"
}

step "on the source"
trace n1
on n1 netctl migrate server n2 --dry-run
on n1 netctl migrate server n2 -j | jq -e '.[0].memory_stream_bytes > 0'
grep -q 'PTRACE_SEIZE, 3,' "$TMP/n1" || fail "strace did not see the freeze"
sed '/PTRACE_SEIZE, 3,/,$d' "$TMP/n1" >"$TMP/running"
untouched "$TMP/running"

step "on the target, when the supervisor searches for a new UNIX listener"
server=$(on n2 pgrep -x python3)
trace n2
on n2 kill -USR1 "$server"
wait_for "the socket on the home node" 20 on n1 test -S /run/late
untouched "$TMP/n2"
