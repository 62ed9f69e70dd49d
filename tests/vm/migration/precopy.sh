#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Tests CRIU's pre-dumps with a server whose memory keeps changing. Only the most recently dirtied pages may
# be sent while the server is frozen, and the memory must arrive intact. A failure during pre-copy must
# leave the server running and no images behind.
CLUSTER=$TEST_TOP/tests/vm/cluster
BEARER=eth0
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$VMDIR/share
cp "$TEST_O/bin/count-client" "$TEST_O/bin/moved-memory" "$share/"
at_exit "rm -f '$share/count-client' '$share/moved-memory'"
cluster_up
cluster_vip
long_lease
on n1 netctl set memory criu
tmpdir

KEYS=20000 # 1000 bytes each; 300 of them change continuously
# Update number i writes i to key i % 300, and the key `writer` counts the updates. The expected value of
# each key is therefore known at any time.
CHANGE='for i = 1, 5 do local n = redis.call("INCR", "writer") redis.call("SETRANGE", "key:" .. n % 300, 0, string.format("%012d", n)) end'
# shellcheck disable=SC2016
WRONG='local last, wrong = tonumber(redis.call("GET", "writer")), 0
	for j = 0, ARGV[1] - 1 do
		local want, is = "value:" .. j, redis.call("GETRANGE", "key:" .. j, 0, 11)
		if j < 300 and last >= 300 then want = string.format("%012d", last - (last - j) % 300) end
		if string.sub(is, 1, #want) ~= want then wrong = wrong + 1 end
	end
	return wrong'
wrong() { cli eval "$WRONG" 0 $KEYS; }
nothing_left()
{
	local n
	for n in "$@"; do
		wait_get "$n" moves length 0 20
		no_images() { prints_nothing on "$n" sh -c 'ls -A /run/netssi/images 2>/dev/null; :'; }
		wait_for "no images on $n" 20 no_images
	done
}
runs_on() { wait_get n3 apps '.[0] | "\(.node) \(.state)"' "$1 running" 20; }
count() { sed -n 's/^\([0-9]*\),.*/\1/p' "$TMP/count" | tail -n 1; }
counts_past()
{
	kill -0 "$COUNTER" 2>/dev/null || fail "the client exited: $(tail -n 1 "$TMP/count") $(cat "$TMP/count.err")"
	[ "$(count)" -gt "$1" ]
}
wait_for_progress() { wait_for "the client continues counting" 20 counts_past "$(($(count) + 10))"; }
in_a_round() { [ -n "$(on n2 find /run/netssi/images -name 'pages-*')" ]; }

# Huge pages are dirtied as a whole, so they are split for the migrating application. The system-wide
# setting must not change.
huge=$(on n1 cat /sys/kernel/mm/transparent_hugepage/enabled)
on n1 ssi-run --detach redis-server --port 6379 --protected-mode no --save '' --enable-debug-command yes --disable-thp no \
	--busy-reply-threshold 3600000 # a script may be running at the freeze
wait_for "an answer" 20 answers
cli debug populate $KEYS key 1000
cli set writer 0
on client /share/count-client -s 100000 $VIP >"$TMP/count" 2>"$TMP/count.err" </dev/null &
COUNTER=$!
on client sh -c "exec redis-cli -h $VIP -r -1 -i 0.1 eval '$CHANGE' 0" >/dev/null </dev/null &
writer=$!
at_exit "kill $writer $COUNTER 2>/dev/null || :"
changed() { [ "$(cli get writer)" -ge 300 ]; }
wait_for "changes" 20 changed

step "the target node runs out of space during pre-copy"
on n2 mount -o remount,size=12m /run/netssi/images
on n3 netctl migrate redis-server n2 >"$TMP/out" 2>&1 && fail "the migration succeeded unexpectedly"
cat "$TMP/out"
has 'not migrated, still running on the source node: .*n2: not enough space' <"$TMP/out"
on n2 mount -o remount,size=75% /run/netssi/images
wait_for_progress
runs_on n1
nothing_left n1 n2

step "migrate with pre-copy"
on n3 netctl migrate redis-server n2 >"$TMP/out" 2>&1 || fail "$(cat "$TMP/out")"
cat "$TMP/out"
has 'round 1: ' <"$TMP/out"
has 'round 2: ' <"$TMP/out"
runs_on n2
assert_eq "$(wrong)" 0 "wrong values"
wait_for_progress
nothing_left n1 n2

step "migrate back to the home node"
on n3 netctl migrate redis-server n1 -j >"$TMP/json"
cat "$TMP/json"
jq -e '.[0] | .rounds >= 3 and .frozen_bytes * 2 < .bytes and .rounds_end != "untracked"' "$TMP/json" >/dev/null
runs_on n1
assert_eq "$(wrong)" 0 "wrong values"
wait_for_progress
nothing_left n1 n2

assert_eq "$(on n1 cat /sys/kernel/mm/transparent_hugepage/enabled)" "$huge"

# The kernel does not mark the relocated pages as soft-dirty.
step "memory is relocated with mremap() between pre-copy iterations"
for n in n1 n2; do on $n cp -p /share/moved-memory /var/tmp/; done
on n1 ssi-run --detach --name places /var/tmp/moved-memory
places_logged() { on "$1" cat /run/netssi/log/places.log | has "^$2"; }
wait_for "moved-memory is ready" 20 places_logged n1 ready
on n3 netctl migrate places n2 -j >"$TMP/json"
cat "$TMP/json"
jq -e '.[0] | .rounds >= 1 and .bytes < 400000000 and .rounds_end != "untracked"' "$TMP/json" >/dev/null
on n2 netctl signal places USR1
wait_for "moved-memory has verified its memory" 20 places_logged n2 '[rw][a-z]*, '
places_logged n2 'right, [1-9]' || fail "$(on n2 cat /run/netssi/log/places.log)"
on n2 netctl signal places KILL
wait_get n3 apps length 1 20

step "CRIU waits for a process that cannot be stopped, and the error says so"
on n1 sh -ec 'truncate -s 8M /tmp/fs; mkfs.ext4 -q /tmp/fs; mount -o loop /tmp/fs /mnt; fsfreeze --freeze /mnt'
on n1 ssi-run --detach --name blocked python3 -Sc 'import os; ballast = b"x" * (16 << 20); os.mkdir("/mnt/x")'
wait_for "the blocked call" 20 on n1 sh -c 'grep -q percpu_rwsem_wait /proc/$(pgrep -x python3)/wchan'
on n3 netctl set pause_ms 4000
assert_fails 1 on n3 netctl migrate blocked n2 2>"$TMP/out"
assert_match "$(cat "$TMP/out")" 'pre-copy failed: CRIU made no progress for 4.0 s in the kernel function do_wait'
on n3 netctl set pause_ms 30000
on n1 fsfreeze --unfreeze /mnt
wait_get n3 apps length 1 20
assert on n1 test -d /mnt/x
nothing_left n1 n2

step "the target node fails during pre-copy"
on n3 netctl migrate redis-server n2 >"$TMP/out" 2>&1 &
move=$!
wait_for "a pre-copy iteration" 20 in_a_round
cluster kill n2
assert_fails 1 wait $move
has 'not migrated, still running on the source node' <"$TMP/out"
runs_on n1
wait_for_progress
nothing_left n1
assert_eq "$(wrong)" 0 "wrong values"

step "the client saw pauses but no errors"
on client pkill -TERM -x count-client
wait $COUNTER || fail "connections broke: $(cat "$TMP/count.err") $(tail -n 1 "$TMP/count")"
tail -n 1 "$TMP/count"
