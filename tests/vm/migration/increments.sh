#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# reuses: pair
# Tests incremental checkpoints of a program with 64 MB of mostly unchanged memory. Each checkpoint after
# the first contains only the changed pages. If another process clears the soft-dirty bits, or after a
# migration, the next checkpoint must be a full one.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
cp "$TEST_O/bin/moved-memory" "$VMDIR/share/"
tmpdir

D=/var/tmp/kept
save() { on n1 netctl checkpoint redis-server $D --leave-running -j >"$TMP/json" && jq -c '.[0]' "$TMP/json"; }
saved() { jq -e ".[0] | $1" "$TMP/json" >/dev/null || fail "$1: $(cat "$TMP/json")"; }
finish() { on n1 netctl signal redis-server KILL; wait_for "the application exits" 20 apps_are_gone; }
LITTLE=12000000
KEYS=8000 # 8 kB each
# Changes a few keys. The others keep the values from `debug populate`.
CHANGE='for i = 1, 5 do redis.call("SETRANGE", "key:" .. i * 777, 0, "changed for " .. ARGV[1]) end'
# shellcheck disable=SC2016
WRONG='local wrong = 0
	for j = 0, ARGV[2] - 1 do
		local want = (j > 0 and j % 777 == 0 and j <= 5 * 777) and "changed for " .. ARGV[1] or "value:" .. j
		local key = "key:" .. j
		if redis.call("GETRANGE", key, 0, #want - 1) ~= want or redis.call("GETRANGE", key, -9, -1) ~= string.rep("\0", 9) then
			wrong = wrong + 1
		end
	end
	return wrong'
slowly() { on client timeout 200 redis-cli -h $VIP "$@"; }
change() { slowly eval "$CHANGE" 0 "$1"; }
is() { wait_for "an answer" 20 answers; assert_eq "$(slowly eval "$WRONG" 0 "$1" $KEYS)" 0 "wrong values in version $1"; }

on n1 ssi-run --detach redis-server --port 6379 --protected-mode no --save '' --enable-debug-command yes
wait_for "an answer" 20 answers
slowly debug populate $KEYS key 8192

step "take one full and two incremental checkpoints"
change 1
save
saved '.version == 1 and .bytes > 64000000 and (has("since") | not)'
change 2
save
saved ".version == 2 and .bytes < $LITTLE and .since == 1"
change 3
save
saved ".version == 3 and .bytes < $LITTLE and .since == 2"

step "each version restores correctly, even after the others are deleted"
finish
for v in 3 1 2; do
	[ $v != 2 ] || on n1 rm -r $D/1 $D/3
	on n1 netctl restore $D/$v
	is $v
	[ $v = 2 ] || finish
done

step "the checkpoint is full after a restore, or after another process clears the soft-dirty bits"
save
saved '.version == 3 and .bytes > 64000000 and (has("since") | not)'
change 4
save
saved ".version == 4 and .bytes < $LITTLE and .since == 3"
change 5
on n1 sh -c 'echo 4 >/proc/$(pgrep -x redis-server)/clear_refs'
save
saved '.version == 5 and .bytes > 64000000 and (has("since") | not)'

step "a final incremental checkpoint terminates the application"
change 6
on n1 netctl checkpoint redis-server $D | tee "$TMP/out"
has "$D/6 on n1: .* changed since version 5, .* was stopped" <"$TMP/out"
wait_for "the application exits" 20 apps_are_gone

step "a corrupted checkpoint is not restored"
on n1 sh -c "f=\$(ls $D/6/1/pages-*.img | head -n 1); cp \$f /var/tmp/whole; printf X | dd of=\$f bs=1 seek=5000 conv=notrunc 2>/dev/null"
assert_fails 1 on n1 netctl restore $D 2>"$TMP/err"
has 'damaged: pages-.* of version 5' <"$TMP/err"
assert_eq "$(get n1 apps length)" 0
on n1 sh -c "cat /var/tmp/whole >\$(ls $D/6/1/pages-*.img | head -n 1); rm -r /var/tmp/whole $D/2 $D/3 $D/4"
on n1 netctl restore $D
is 6

step "the checkpoint is full after a migration"
save
saved '.version == 7'
change 8
on n1 netctl migrate redis-server n2
on n1 netctl migrate redis-server n1
save
# The memory has arrived in huge pages, and the kernel drops their zero-filled parts when it splits them.
saved '.version == 8 and .bytes > 32000000 and (has("since") | not)'
finish
on n1 netctl restore $D
is 8
finish

step "the checkpoint is full after mremap() has relocated memory"
on n1 rm -r $D # the guest's root file system is in RAM
on n1 cp -p /share/moved-memory /var/tmp/
on n1 ssi-run --detach --name places /var/tmp/moved-memory
places_logged() { on n1 cat /run/netssi/log/places.log | has "^$1"; }
wait_for "moved-memory is ready" 20 places_logged ready
for v in 1 2; do
	on n1 netctl checkpoint places /var/tmp/places --leave-running -j >"$TMP/json"
	saved ".version == $v and .bytes > 64000000 and (has(\"since\") | not)"
done
on n1 netctl signal places KILL
wait_for "the application exits" 20 apps_are_gone
on n1 rm -r /var/tmp/places/1 # two versions leave too little memory for the restore
on n1 netctl restore /var/tmp/places
on n1 netctl signal places USR1
wait_for "moved-memory has verified its memory" 20 places_logged '[rw][a-z]*, '
places_logged 'right, [1-9]' || fail "$(on n1 cat /run/netssi/log/places.log)"
on n1 rm -r /var/tmp/places
