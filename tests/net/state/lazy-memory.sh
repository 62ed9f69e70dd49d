#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies lazy (post-copy) restore of large memory. Whatever the application does with pages that have not
# arrived yet, it sees their original content, and the next migration waits for all pages. If the lazy-page
# server dies, the application is killed instead of reading zeros.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# The server fills five regions with numbered pages. As soon as it runs on another node, it forks and
# discards, remaps, unmaps and reads them.
cat >"$NETDIR/share/server" <<'END_SERVER'
import mmap, os, socket, struct, threading, time
MIB, PAGE = 1 << 20, 4096
wrong = []
def region(size):
    m = mmap.mmap(-1, size, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    for at in range(0, size, PAGE):
        m[at : at + 8] = struct.pack("Q", at + 1)
    return m
def check(what, m, start, end, step=PAGE, zero=False):
    for at in range(start, end, step):
        if m[at : at + 8] != struct.pack("Q", 0 if zero else at + 1):
            wrong.append("%s at %d" % (what, at))
            return
def trip():
    forked, given, moved, gone, read = [region(24 * MIB) for _ in range(5)]
    here = open("/run/node").read()
    while open("/run/node").read() == here:
        time.sleep(0.0005)
    child = os.fork()
    if not child:
        check("forked", forked, 0, 24 * MIB)
        os._exit(len(wrong))
    given.madvise(mmap.MADV_DONTNEED, 0, 12 * MIB)
    check("given back", given, 0, 12 * MIB, zero=True)
    check("not given back", given, 12 * MIB, 24 * MIB)
    moved.resize(48 * MIB)
    check("moved", moved, 0, 24 * MIB)
    check("grown", moved, 24 * MIB, 48 * MIB, zero=True)
    gone.close()
    threads = [threading.Thread(target=check, args=("read", read, i * PAGE, 24 * MIB, 8 * PAGE)) for i in range(8)]
    [t.start() for t in threads]
    [t.join() for t in threads]
    check("forked, too", forked, 0, 24 * MIB)
    if os.waitpid(child, 0)[1]:
        wrong.append("the child's")
    check("rest", rest, 0, 100 * MIB)
rest = region(100 * MIB)
s = socket.create_server(("0.0.0.0", 7000))
trips = 0
while True:
    worker = threading.Thread(target=trip)
    worker.start()
    while worker.is_alive():
        c = s.accept()[0]
        c.sendall(b"%d %s\n" % (trips, "; ".join(wrong).encode()))
        c.close()
    trips += 1
END_SERVER
for n in n1 n2; do on $n sh -c "echo $n >/run/node"; done
on n1 ssi-run --detach --name server python3 /share/server
wait_get n2 "ports :7000" length 1
said() { [ "$(on client nc -d -w 5 $VIP 7000 </dev/null)" = "$1 " ]; }
memory() { [ "$(on "$1" ps -o rss= -C python3 | sort -n | tail -n 1)" -gt $((220 << 10)) ]; }
# moves NODE: migrate the server and print the freeze.
moves()
{
	on n1 netctl migrate server "$1" -j >"$TMP/json"
	jq -c '.[0] | {stall_ms, frozen_ms, bytes}' "$TMP/json"
}

step "the application forks, discards, remaps and reads memory that has not arrived yet"
wait_for "the application fills its memory" 20 memory n1
moves n2
wait_for "the application completes its checks" 20 said 1 || fail "$(on client nc -d -w 5 $VIP 7000)"

full || exit 0
step "migrate back and immediately away again"
wait_for "the application fills its memory" 20 memory n2
moves n1
moves n2
wait_for "the application completes its checks" 20 said 2 || fail "$(on client nc -d -w 5 $VIP 7000)"
on n2 pkill -KILL -x python3
wait_get n1 apps length 0

says() { on "$1" cat /run/netssi/log/late.log | has "^$2"; }
left() { on n2 sh -c 'ls -A /run/netssi/apps /run/netssi/images 2>/dev/null | grep -v :; ls -d /sys/fs/cgroup/ssi.slice/*.scope 2>/dev/null; pgrep -l ssi-run' || :; }
nothing_left() { [ -z "$(left)" ]; }

# One process serves the pages. A second one only guards that server's descriptors, so the restore must
# survive its death.
step "threads read, discard and refill each other's pages; wipe-on-fork, locked and growing mappings"
on n1 ssi-run --detach --name late late-memory 200
wait_for "the application fills its memory" 20 says n1 ready
# The page server must survive a SIGTERM meant for the application, which takes a while to exit.
on n2 sh -c 'until pkill -TERM -x ssi-run-memory; do sleep 0.01; done; pkill -KILL -x ssi-run-guard' &
on n1 netctl migrate late n2 -j | jq -c '.[0] | {stall_ms, frozen_ms, bytes}'
wait "$!"
wait_for "the application completes its checks" 20 says n2 'done' || fail "$(on n2 netctl logs late)"
! says n2 wrong || fail "$(on n2 netctl logs late)"
on n1 netctl migrate late n1 --dry-run # waits for all pages and proves that the application runs
on n2 pkill -KILL -x late-memory
wait_for "nothing is left" 5 nothing_left || fail "$(left)"

step "killing the lazy-page server terminates the application and leaves nothing behind"
# Kill the server as soon as the application resumes. Retry if all pages arrived before that.
for ((killed = 0, try = 0; !killed && try < 5; try++)); do
	on n1 ssi-run --detach --name late late-memory 500 idle
	wait_for "the application fills its memory" 20 says n1 ready
	on n2 sh -c 'rm -f /run/netssi/log/late.log; until grep -qs ^here /run/netssi/log/late.log; do :; done; pkill -KILL -x ssi-run-memory' &
	on n1 netctl migrate late n2
	! wait "$!" || killed=1
	[ $killed = 1 ] || on n2 pkill -KILL -x late-memory
	wait_get n1 apps length 0
	wait_for "nothing is left" 5 nothing_left || fail "$(left)"
done
assert_eq $killed 1 "killed in time"
! says n2 'wrong\|done' || fail "$(on n2 cat /run/netssi/log/late.log)"

step "a check that has to wait for the remaining pages gives the complete answer"
on n1 ssi-run --detach --name late late-memory 500 idle
wait_for "the application fills its memory" 20 says n1 ready
on n2 sh -c 'rm -f /run/netssi/log/late.log; until grep -qs ^here /run/netssi/log/late.log; do :; done; pkill -STOP -x ssi-run-memory' &
on n1 netctl migrate late n2
wait "$!" && stopped=1 || stopped=0 # all pages may have arrived already
on n1 netctl migrate late n1 --dry-run -j >"$TMP/json" &
if [ $stopped = 1 ]; then
	wait_get n1 moves '.[0].step' dry-run
	on n2 pkill -CONT -x ssi-run-memory
fi
wait "$!"
assert_eq "$(jq -r '.[0].notes | type' "$TMP/json")" array
