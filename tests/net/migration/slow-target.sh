#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application keeps running while the target's supervisor is slow to start CRIU, and that
# pause_ms ends this wait.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000
tmpdir
# The program prints the length in seconds of each long interruption. Its foreground supervisor stays on n1.
on n1 ssi-run --name clock python3 -uc 'import time
print("ready")
now = time.time()
while True:
    time.sleep(0.1)
    before, now = now, time.time()
    if now - before > 5:
        print("stopped for", now - before)' >"$TMP/out" &
wait_for "the program" 60 grep -q ready "$TMP/out"

# migrate_slowly SECONDS: migrate to n2, and back to a supervisor that is delayed for this long.
migrate_slowly()
{
	on n1 netctl migrate clock n2 >/dev/null
	wait_get n1 moves length 0 30 >&2
	: >"$TMP/trace"
	on n1 strace -p "$(on n1 pgrep -o -x ssi-run)" -e trace=perf_event_open \
		-e "inject=perf_event_open:delay_enter=$1s:when=1" >"$TMP/trace" 2>&1 &
	wait_for "strace attaches" 30 grep -q attached "$TMP/trace"
	on n1 netctl migrate clock n1 -j
}

step "the delay is not part of the downtime"
on n1 netctl set pause_ms 60000
migrate_slowly 35 >"$TMP/result" # longer than the source keeps a prepared CRIU
assert jq -e '.[0] | .total_ms > 35000 and .frozen_ms < 20000' "$TMP/result"
on n1 pkill -x strace

step "the migration is aborted if the delay exceeds pause_ms"
on n1 netctl set pause_ms 10000
assert_fails 1 migrate_slowly 15 >"$TMP/result" 2>&1
assert_match "$(cat "$TMP/result")" 'timed out after 10 s, waiting until n1 is ready for the images'
wait_get n1 apps '.[0] | "\(.node) \(.state)"' 'n2 running' 30
assert_eq "$(cat "$TMP/out")" ready "the program's output"
