#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies that a migration with the memory stream rolls back at each step, when the tracker or the target's CRIU is
# killed, when it is cancelled, and when netd restarts. The program must continue unharmed and without any tracking.
# The same steps let it change its shared memory at a moment when only an event can reveal that.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
. "$TEST_TOP/tests/net/support/memory_steps.sh"
MEMORY_LANES=${MEMORY_LANES:-1} cluster_up 3
gate_criu n1
cluster_vip
on n1 netctl set lease_ms 30000
tmpdir
memory_begin memory "$(by_size 16 16 340)" --
ask 'do' write fork

for at in pre-copy ready plan last-round; do
	# A stopped tracker would keep a fork() waiting, and CRIU with it.
	[ $at != plan ] || ask 'do' write
	step "$at: the tracker is killed"
	migrate_until $at
	on n1 pkill -KILL ssi-tracker
	rolls_back "the memory tracker was killed"
	[ $at != pre-copy ] || assert has '"kind":"busy"' "$TMP/out"

	step "$at: the target's CRIU is killed"
	migrate_until $at
	on n2 pkill -KILL criu
	on n1 pkill -CONT ssi-tracker || :
	rolls_back "the target node closed the memory stream"

	step "$at: the migration is cancelled"
	migrate_until $at
	on n3 netctl cancel memory >/dev/null &
	wait_get n3 moves '[.[] | select(.step != "aborted")] | length' 0 60
	rolls_back cancel
done

for node in n1 n2; do
	step "pre-copy: netd restarts on $node"
	migrate_until pre-copy
	restart_netd $node
	rolls_back .
done

step "pre-copy: the target does not read for longer than a peer may be silent"
migrate_until pre-copy
on n2 pkill -STOP criu
on n1 tc qdisc del dev eth0 root
is_stalled() { on n1 ss -Htin | has -E 'backoff:([5-9]|[1-9][0-9])'; }
wait_for "the fifth probe of the closed window" 30 is_stalled
on n2 pkill -CONT criu
wait "$migration" || fail "$(cat "$TMP/out")"
here=n2 there=n1
migrate
wait_for "nothing is left" 60 is_clean

# The answer has the number of changes.
has_changed() { [ "$(ask check)" != "$1" ]; }

# The tracker waits for the stopped receiver meanwhile, so it cannot come across the process or the mapping.
for activity in fork exit exec unmap remove; do
	step "ready: shared memory changes between two scans: $activity"
	ask 'do' nothing
	migrate_until ready
	on n2 pkill -STOP criu
	before=$(ask check)
	ask 'do' $activity
	wait_for "a change" 20 has_changed "$before"
	ask 'do' nothing
	intact
	on n2 pkill -CONT criu
	on n1 rm /run/shut
	wait "$migration" || fail "$(cat "$TMP/out")"
	here=n2 there=n1
	migrate
	wait_for "nothing is left" 60 is_clean
done

step "the verification finds a wrong page"
ask 'do' nothing
migrate_until ready
on n2 python3 - <<'END'
import subprocess
pid = subprocess.check_output(["pgrep", "-n", "criu"], text=True).strip()
for line in open(f"/proc/{pid}/smaps"):
    if line[0] in "0123456789abcdef" and "-" in line:
        start, end = (int(n, 16) for n in line.split()[0].split("-"))
    elif line.startswith("VmFlags") and " dc" in line and end - start > 8 << 20:
        with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
            memory.seek((start + end) // 2)
            memory.write(b"wrong")
END
rolls_back "on the target node, page [0-9]+ of a private mapping differs from the source"

step "SIGTERM does not end the injection of a call"
on n1 python3 - <<'END' >"$TMP/signalled" &
import contextlib, os, signal, time
os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(50))
programs = os.popen("pgrep changing-memory").read().split()
while os.path.exists(f"/proc/{programs[0]}"):
    time.sleep(0.0002)
    for pid in programs:
        with contextlib.suppress(OSError):
            tracer = int(open(f"/proc/{pid}/status").read().split("TracerPid:")[1].split()[0])
            if open(f"/proc/{tracer}/comm").read() == "ssi-inject\n":
                os.kill(tracer, signal.SIGTERM)
                print(tracer)
END
migrate
streamed
wait $!
[ -s "$TMP/signalled" ] || waive "no injection lasted long enough to receive a signal"

step "the next migration succeeds"
ask 'do' write
migrate
streamed
