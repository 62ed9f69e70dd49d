#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Rounds continue during a session of `netctl enter`. They omit its processes, and have its files as of one instant.
. "${TEST_TOP:?}/tests/net/support/ledger.sh"
LEASE_MS=4000 ledger_cluster

cat >"$NETDIR/share/session.py" <<'END'
import ctypes, itertools, mmap, os, socket, struct, sys, time
what = sys.argv[1]
if what in ("server", "memory"):
    file = os.open("/dev/shm/shared", os.O_RDWR | os.O_CREAT)
    os.ftruncate(file, 4096)
    memory = mmap.mmap(file, 4096)
if what == "server":
    listener = socket.create_server(("", 7000))
    clients = [client for client, _ in iter(listener.accept, None)]
if what == "semaphore":
    libc, SEM_UNDO = ctypes.CDLL(None), 0x1000
    assert libc.semop(libc.semget(0, 1, 0o600), struct.pack("Hhh", 0, 1, SEM_UNDO), 1) == 0
if what == "wait":
    libc = ctypes.CDLL(None)
    sys.exit(libc.epoll_wait(libc.epoll_create1(0), ctypes.create_string_buffer(16), 1, 999000))
if what == "write":
    connection = socket.create_connection(("127.0.0.1", 7000))
    files = [os.open(f"/srv/db/count{i:02}", os.O_WRONLY | os.O_CREAT) for i in range(40)]
    for count in itertools.count():
        for file in files:
            os.pwrite(file, b"%9d\n" % count, 0)
            time.sleep(0.0002)
time.sleep(9999)
END
enter() { on n1 netctl enter ledger -- "$@" </dev/null; }
skips() { wait_get n1 'apps ledger' ".[0].shadow.problem // \"\" | test(\"enter.*$1\")" true 20; }

on n1 mkdir $D
on n1 netctl service add ledger --node n1 --nodes n1,n2 --shadow 500ms --data $D -- \
	sh -c "python3 /share/session.py server & exec /share/ledger $D /share/trace.log"
wait_for "the server" 10 on n1 sh -c 'ss -Htln sport = :7000 | grep -q .'

for what in memory semaphore; do
	step "rounds are skipped while a session could hold a lock: $what"
	enter python3 /share/session.py $what &
	skips $what
	on n1 pkill -xf "python3 /share/session.py $what"
	wait $! || :
	shadow_current n1 ledger
done

step "rounds continue beside a daemon in a blocked call, a writer and a client of the application"
enter sh -c 'setsid -f python3 /share/session.py wait; exec python3 /share/session.py write' &
wait_for "the writer" 10 on n1 test -s $D/count39
shadow_current n1 ledger
before=$(on n1 cat $D/count39)
shadow_current n1 ledger
assert on n1 pgrep -xf "python3 /share/session.py wait"

step "the application resumes without the session"
cluster kill n1
wait_for "the takeover" 20 ledger_runs n2
assert process_is_gone n2 -f "session.py (wait|write)"
mapfile -t counts < <(on n2 sh -c "cat $D/count*")
assert sort -cnr < <(printf '%s\n' "${counts[@]}")
assert [ $((counts[0] - counts[39] <= 1 && counts[39] > before)) = 1 ]
