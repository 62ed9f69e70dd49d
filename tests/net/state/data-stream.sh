#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that every change to a data directory after its first copy reaches the target, and that the freeze reads
# only what cannot be tracked. The checking mode compares the two copies in each migration.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
. "$TEST_TOP/tests/net/support/data_stream.sh"
cluster_up 2
data_stream_begin
cluster_vip 2
long_lease
tmpdir
# An overlay such as /srv needs a fanotify mark on each inode.
if full; then : "${PLACES:=/srv /mnt/tmpfs /mnt/ext4}"; else : "${PLACES:=/mnt/tmpfs}"; fi

step "the ranges and names that change are known, so the freeze reads nothing"
for place in $PLACES; do
	migrate_tracked "$place" ranges
	result '.data_compared_bytes == 0 and .data_examined == 0'
	result '.bytes < 20000000' # the renamed file of 8 MB is sent once
done

step "files with shared mappings are compared"
for place in $PLACES; do
	migrate_tracked "$place" mappings
	result '.data_compared_bytes == 900000 and .data_examined == 0'
done

full || exit 0
step "after asynchronous I/O, and on other file systems, the freeze walks the tree"
migrate_changing /mnt/ext4 asynchronous,ranges,mappings
result '.data_examined > 0'
migrate_changing /mnt/ramfs mappings
result '.data_examined > 0'

step "... and compares a recent file whose ctime is unchanged, because a slow write may have ended meanwhile"
D=/mnt/ext4/slow
on n1 sh -c "mkdir $D; head -c 4M /dev/urandom >$D/file"
on n1 ssi-run --detach --name slow --data $D python3 -uc 'import ctypes, os, signal
io_setup = 206 if os.uname().machine == "x86_64" else 0
assert ctypes.CDLL(None).syscall(io_setup, 1, ctypes.byref(ctypes.c_ulong())) == 0
print("ready"); signal.pause()'
app=slow wait_for "the program" 60 printed ready
sleep 1.1 # a younger timestamp is never trusted
on n1 netctl migrate slow n2 -j >"$TMP/result"
result ".data_compared_bytes == $((4 << 20))"
stop slow

step "reports that overflow their queue lead to a comparison"
for kind in many-writes many-names; do
	begin_changing /mnt/tmpfs $kind
	on n1 kill -STOP "$(worker n1)"
	change
	on n1 kill -CONT "$(worker n1)"
	finish_changing
done

step "the checking mode finds a difference, and the application stays"
begin_changing /srv ranges
on n2 sh -c "printf damage | dd of=$D.netssi/copy/a/large conv=notrunc status=none"
refused_with "verification failed: the copies of $D/a/large differ in their content"

step "a killed sender or receiver rolls the migration back"
for node in n1 n2; do
	begin_changing /srv ranges
	on $node kill -KILL "$(worker $node)"
	refused_with 'data directories (was killed|was interrupted)'
done

step "the target's disk may be slow during pre-copy"
begin_changing /mnt/tmpfs ranges
on n2 kill -STOP "$(worker n2)"
change
on n1 sh -c "head -c 40M /dev/zero >$D/burst"
sleep 6 # other streams break when their window has been closed for 3 s
on n2 kill -CONT "$(worker n2)"
finish_changing
on n2 rm "$D/burst"
on n1 rm -f "$D/burst" "$D.moved/burst"

step "... but a target that hangs in the freeze does not keep the application frozen"
begin_changing /srv ranges
on n2 kill -STOP "$(worker n2)"
on n1 netctl set pause_ms 3000
refused_with 'frozen for [0-9]+ s without progress'

step "a disk that fills up on the target rolls the migration back"
begin_changing /mnt/tmpfs ranges
on n2 sh -c 'cat /dev/zero >/mnt/tmpfs/filler 2>/dev/null || :'
change
refused_with "cannot write the target node's copy of $D/.*No space left.*free some space"
on n2 rm /mnt/tmpfs/filler

step "a return sends only the differences, and leaves the old copy intact until it succeeds"
D=/mnt/ext4/returns
on n1 sh -c "mkdir $D; cd $D; head -c 12M /dev/urandom | tee shrinks >large; echo small >small; echo gone >gone"
start n1 returns
for node in n1 n2; do # the data must not pass through the images in RAM
	on $node mount -o remount,size=8M /run/netssi/images
done
on n1 netctl migrate returns n2
wait_copies "n1 old 1, n2 current 2"
on n2 sh -c "cd $D; head -c 100K /dev/urandom | dd of=large bs=1K seek=5000 conv=notrunc status=none
	fallocate -p -o 1M -l 1M large; truncate -s 1M shrinks; echo other >small; rm gone; echo new >new"
old() { on n1 sh -c "cd $D.moved; stat -c '%n %s %Z' . *; sha256sum *"; }
was=$(old)
on n2 touch /run/shut
on n1 netctl migrate returns n1 >/dev/null 2>&1 &
wait_for "pre-copy" 30 on n2 test -e /run/at-gate
on n1 netctl cancel returns
on n2 rm /run/shut /run/at-gate
assert_fails 1 wait $!
assert_eq "$(old)" "$was" "the old copy"
wait_copies "n1 old 1, n2 current 2"
on n1 netctl migrate returns n1 -j >"$TMP/result"
result '.bytes < 3000000'
wait_copies "n1 current 3, n2 old 2"
assert_eq "$(on n1 stat -c %b $D/large)" "$(on n2 stat -c %b $D.moved/large)" "blocks of the file with a hole"

step "an idle application holds no tracking resources"
wait_for "the end of the tracking" 10 on n2 sh -c '! pgrep -x ssi-data'
wait_for "the end of the receiver" 10 on n1 sh -c '! pgrep -x ssi-data'
