#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application keeps running while the target's supervisor is slow to prepare. The source stops
# waiting after 20 s, and the target must still receive the images then.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set memory criu # the program's memory must be in the images
on n1 netctl set lease_ms 60000
on n1 netctl set pause_ms 60000
tmpdir
# The program prints the length in seconds of each long interruption. Its foreground supervisor stays on n1.
on n1 ssi-run --name clock python3 -uc 'import os, time
data = os.urandom(8 << 20)  # exceeds the socket buffers
print("ready")
now = time.time()
while True:
    time.sleep(0.1)
    before, now = now, time.time()
    if now - before > 5:
        print("stopped for", now - before)' >"$TMP/out" &
wait_for "the program" 60 grep -q ready "$TMP/out"

# migrate_slowly SECONDS [OPTION...]: migrate to n2, and back to a supervisor that is delayed for this long.
# The delayed call creates the standard streams for CRIU, after the receiver of the images has started.
migrate_slowly()
{
	on n1 pkill -x strace || :
	on n1 netctl migrate clock n2 >/dev/null
	wait_get n1 moves length 0 30 >&2
	: >"$TMP/trace"
	on n1 strace -p "$(on n1 pgrep -o -x ssi-run)" -e trace=pipe2 \
		-e "inject=pipe2:delay_enter=$1s:when=1" >"$TMP/trace" 2>&1 &
	wait_for "strace attaches" 30 grep -q attached "$TMP/trace"
	on n1 netctl migrate clock n1 -j "${@:2}"
}

step "the delay is not part of the freeze"
migrate_slowly 10 >"$TMP/result"
assert jq -e '.[0].total_ms > 10000' "$TMP/result"
assert_eq "$(cat "$TMP/out")" ready "the program's output"

step "after a longer delay, the migration continues"
migrate_slowly 30 >"$TMP/result"
wait_for "the program reports the freeze" 10 grep -q stopped "$TMP/out"

step "with --max-pause, such a delay refuses the migration"
assert_fails 1 migrate_slowly 30 --max-pause 1m >"$TMP/result" 2>&1
assert_match "$(cat "$TMP/result")" 'refused by --max-pause: n1 is not ready after 20 s'
wait_get n1 apps '.[0] | "\(.node) \(.state)"' 'n2 running' 30
