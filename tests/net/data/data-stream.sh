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
	assert [ "$followed" -lt 8000000 ] # the renamed file of 8 MB is not sent again
done

step "files with shared mappings are compared where their writes cannot be tracked"
for place in $PLACES; do
	migrate_tracked "$place" mappings
	result '.data_compared_bytes <= 900000 and .data_examined == 0'
done

full || exit 0
step "on a disk, the writes through a mapping are tracked"
migrate_tracked /mnt/ext4 database
result '.data_compared_bytes == 0 and .data_examined == 0'

step "truncate() leads to a comparison of its own file only"
for place in $PLACES; do
	begin_changing "$place" truncations
	on n1 kill -STOP "$(worker n1)" # so that the sender sees no intermediate size
	change
	on n1 kill -CONT "$(worker n1)"
	on n1 mkdir "$D/mark"
	finish_changing
	result '.data_compared_bytes < 2000000'
done

# outsider FILE: a program outside the application maps the file at once, and writes to it at /run/write.
outsider()
{
	on n1 python3 -uc 'import mmap, os, sys, time
file = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0); file[9000] ^= 1; print("mapped")
while not os.path.exists("/run/write"): time.sleep(0.05)
file[9000:9007] = b"outside"; print("written")
while os.path.exists("/run/write"): time.sleep(0.05)' "$1" >"$TMP/outsider" </dev/null &
	outsider=$!
	wait_for "the other program" 20 has mapped "$TMP/outsider"
}

step "another program writes through a mapping that is older or younger than the migration"
for place in $PLACES; do
	for age in older younger; do
		file=$place/app$((apps + 1))/data/outside
		on n1 sh -c "mkdir -p ${file%/*}; head -c 1M /dev/urandom >$file"
		[ $age != older ] || outsider "$file"
		begin_changing "$place" ranges
		[ $age != younger ] || outsider "$file"
		change
		on n1 touch /run/write
		wait_for "the write" 20 has written "$TMP/outsider"
		finish_changing
		on n2 grep -qa outside "$file"
		on n1 rm /run/write
		wait $outsider
	done
done

step "another program writes with Linux AIO, which fanotify does not report"
on n1 sh -c "mkdir -p /mnt/ext4/app$((apps + 1))/data; head -c 1M /dev/zero >/mnt/ext4/app$((apps + 1))/data/outside"
begin_changing /mnt/ext4 ranges
on n1 env PYTHONPATH=/var/tmp python3 -uc 'import aio, os, sys, time
context = aio.setup(); aio.page[:7] = b"outside"
aio.submit(context, aio.PWRITE, os.open(sys.argv[1], os.O_WRONLY | os.O_DIRECT), aio.page); print("written", aio.result(context))
time.sleep(1000)' "$D/outside" >"$TMP/outsider" </dev/null &
wait_for "the write" 20 has "written 4096" "$TMP/outsider"
change
finish_changing
on n2 grep -qa outside "$D/outside"

step "another program gets the PID of an exited process of the application"
on n1 sh -c "mkdir -p /mnt/ext4/app$((apps + 1))/data; head -c 1M /dev/zero >/mnt/ext4/app$((apps + 1))/data/rewritten"
begin_changing /mnt/ext4 ranges
on n1 python3 - "$D/rewritten" "$(on n1 pgrep -nf changes.py)" <<'END'
import os, sys, time
def child_with_pid(pid, work):
    while True:
        with open("/proc/sys/kernel/ns_last_pid", "w") as last:
            last.write(str(pid - 1))
        if os.fork() == 0:
            os.getpid() == pid and work()
            os._exit(0)
        if os.wait()[0] == pid:
            return
def write_inside():
    with open("/sys/fs/cgroup%s/cgroup.procs" % open("/proc/%s/cgroup" % sys.argv[2]).read().split("0::")[1].strip(), "w") as group:
        group.write("0")
    os.pwrite(fd, b"inside", 0)
fd = os.open(sys.argv[1], os.O_WRONLY)
child_with_pid(30000, write_inside)
child_with_pid(30000, lambda: os.pwrite(fd, b"reused", 100000))
# A close would be reported too.
if os.fork() == 0:
    os.closerange(0, 3)
    time.sleep(1000)
END
change
finish_changing

step "after a call of io_uring, and on other file systems, the freeze walks the tree"
migrate_changing /mnt/ext4 opaque,ranges,mappings
result '.data_examined > 0'
migrate_changing /mnt/ramfs mappings
result '.data_examined > 0'

step "... and compares a recent file whose ctime is unchanged, because a slow write may have ended meanwhile"
app=slow D=/mnt/ext4/slow
on n1 sh -c "mkdir $D; head -c 4M /dev/urandom >$D/file; truncate -s 64M $D/file"
on n1 ssi-run --detach --name slow --data $D python3 -uc 'import ctypes, time
print("ready")
while time.sleep(0.001) or ctypes.CDLL(None).syscall(426, -1, 0, 0, 0, 0, 0): pass'
wait_for "the program" 60 printed ready
sleep 1.1 # a younger timestamp is never trusted
on n1 netctl migrate slow n2 -j >"$TMP/result"
result ".data_compared_bytes | . >= $((4 << 20)) and . < $((5 << 20))" # without the hole
stop slow

step "--dry-run names the cause of a comparison, and includes it in the estimate"
estimate() { on n1 netctl migrate "$1" n2 --dry-run -j | jq '.[0].estimated_parts.files'; }
for place in /mnt/ramfs /mnt/tmpfs; do
	app=noted D=$place/noted
	provide $place
	on n1 sh -c "mkdir $D; : >$D/file"
	on n1 ssi-run --detach --name $app --data $D python3 -uc 'import mmap, signal, sys
file = open(sys.argv[1], "r+b"); file.truncate(40 << 20); memory = mmap.mmap(file.fileno(), 0); print("ready"); signal.pause()' $D/file
	wait_for "the program" 60 printed ready
	before=$(estimate $app)
	on n1 dd if=/dev/urandom of=$D/file bs=1M count=40 conv=notrunc status=none
	assert_command 0 "note: $D: .*cannot be tracked on this file system, so the freeze .*compares 40 MB" n1 netctl migrate $app n2 --dry-run
	assert [ "$(estimate $app)" -gt "$before" ]
	stop $app
	on n1 rm -r $D
done

step "... and does the same for the renames in a mount point on the target"
D=/srv/many
on n1 sh -c "mkdir $D; cd $D; seq 3000 | xargs touch"
start n1 many
before=$(estimate many)
on n2 sh -c "mkdir $D; mount -t tmpfs none $D"
assert_command 0 "note: $D: .*the freeze renames its 3000 entries" n1 netctl migrate many n2 --dry-run
assert [ "$(estimate many)" -gt "$before" ]
stop many

step "hard links between two data directories stay one file, in a migration and in a checkpoint"
on n1 sh -c 'cd /srv; mkdir -p spool mail/new; echo first >spool/message; ln spool/message mail/new/message'
on n1 ssi-run --detach --name mail --data /srv/spool --data /srv/mail sleep 1000
on n2 sh -c 'mkdir /srv/mail; mount -t tmpfs none /srv/mail'
assert_command 1 '/srv/mail: n2: .*hard links to files in /srv/spool' n1 netctl migrate mail n2 --dry-run
on n2 sh -c 'umount /srv/mail; rmdir /srv/mail'
on n1 netctl migrate mail n2
on n2 test /srv/spool/message -ef /srv/mail/new/message
on n2 netctl checkpoint mail /var/tmp/mail
ended mail n2
on n2 rm /srv/mail/new/message
on n2 netctl restore /var/tmp/mail
on n2 test /srv/spool/message -ef /srv/mail/new/message
stop mail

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
on n2 sh -c 'rm -f /run/at-gate; touch /run/shut' # earlier applications have brought the file along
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
