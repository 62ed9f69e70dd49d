#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a data directory is never silently mixed or incomplete: other users of the directory on the
# target, links, attributes, preallocation and the target's free space.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up 3
cluster_vip 3
long_lease
tmpdir

# start NODE NAME DIR: run an idle application.
start() { on "$1" ssi-run --detach --name "$2" --data "$3" sleep 1000; }

step "a checkpoint inside the data directory is refused before the application stops"
on n1 mkdir -p /srv/disk/db
start n1 db /srv/disk/db
on n1 ln -s /srv/disk/db /srv/alias
for dir in /srv/disk/db/saved /srv/alias/saved; do
	assert_command 1 'is in a data directory' n1 netctl checkpoint db $dir
done
stop db

step "a directory that another program uses on the target is not replaced"
on n1 mkdir /srv/db
on n2 sh -c 'mkdir -p /srv/db/sub; touch /srv/db/sub/file'
start n1 db /srv/db
for use in 'exec 3>>/srv/db/sub/file' 'exec 3</srv/db/sub/file; flock 3' 'cd /srv/db/sub'; do
	pid=$(on n2 sh -c "$use"'; sleep 1000 >/dev/null 2>&1 & echo $!')
	assert_command 1 "/srv/db: n2: .*process $pid " n1 netctl migrate db n2 --dry-run
	on n2 kill "$pid"
done
on n2 sh -c 'exec 3</srv/db/sub/file; sleep 1000 >/dev/null 2>&1 &'
despite "process $pid " on n1 netctl migrate db n2 --dry-run
stop db

step "the target must have the bytes and the inodes for all directories together"
on n1 sh -c 'mkdir -p /srv/small/a /srv/small/b; cd /srv/small; head -c 3M /dev/zero | tee a/file >b/file
	truncate -s 1G a/sparse; seq 20 | (cd b; xargs touch)'
on n1 ssi-run --detach --name small --data /srv/small/a --data /srv/small/b sleep 1000
on n2 sh -c 'mkdir /srv/small; mount -t tmpfs -o size=4m,nr_inodes=20 none /srv/small'
assert_command 1 'needs 6.0 MB, but this file system has 4.0 MB free' n1 netctl migrate small n2 --dry-run
on n2 mount -o remount,size=8m /srv/small
assert_command 1 'needs 27 inodes' n1 netctl migrate small n2 --dry-run
on n2 mount -o remount,nr_inodes=100 /srv/small
on n1 netctl migrate small n2 --dry-run
stop small

step "a link out of the directory and file attributes are losses; ACLs and preallocation are preserved"
on n1 sh -ec 'mkdir -p /srv/rich /srv/space; cd /srv/rich; ln -s ../space space; ln -s /usr/bin/env system
	fallocate -l 2M reserved; touch beyond flagged; fallocate -n -l 1M beyond
	fallocate -l 1M sparse; truncate -s 4M sparse'
on n1 python3 -c '
import fcntl, os, struct
os.chdir("/srv/rich")
os.setxattr("flagged", "user.colour", b"red")
entries = [(1, 6, -1), (2, 4, 77), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
os.setxattr("flagged", "system.posix_acl_access", struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in entries))
fcntl.ioctl(open("flagged"), 0x40086602, struct.pack("l", 0x80)) # FS_IOC_SETFLAGS, FS_NOATIME_FL'
attributes()
{
	on "$1" python3 -c '
import os
os.chdir("/srv/rich")
print([os.getxattr("flagged", name) for name in ("user.colour", "system.posix_acl_access")])
print([(st.st_size, st.st_blocks, int(st.st_mtime)) for st in map(os.stat, ("reserved", "beyond"))])'
}
was=$(attributes n1)
start n1 rich /srv/rich
assert_command 1 '/srv/rich/space: this symbolic link leads out.*--accept data-link' n1 netctl migrate rich n2 --dry-run
lacks system "$TMP/said"
on n1 rm /srv/rich/space
on n3 mount -t ramfs none /srv
assert_command 1 'ACLs are lost.*extended attributes are lost' n1 netctl migrate rich n3 --dry-run
on n3 umount /srv
loses file-attributes rich n2
assert_match "$(cat "$TMP/said")" "note: /srv/rich/flagged: the file attributes 'A'"
assert_match "$(cat "$TMP/said")" "note: /srv/rich/sparse: the preallocated ranges"
assert_eq "$(attributes n2)" "$was"

full || exit 0
step "... also by a checkpoint, which cannot be restored from inside the directory"
on n2 netctl checkpoint rich /srv/saved
on n2 cp -a /srv/saved /srv/rich/saved
assert_command 1 'checkpoint is in a data directory' n2 netctl restore /srv/rich/saved
# Some of these restores begin before netd has removed the copy that the previous one has announced.
on n2 sh -ec 'for i in $(seq 30); do
	netctl restore /srv/rich/saved 2>&1 | grep -E "checkpoint is in a data directory|try again in a moment"
done'
wait_for "the supervisor's exit" 10 on n2 sh -c '! pgrep -x ssi-run'
on n2 netctl restore /srv/saved
assert_eq "$(attributes n2)" "$was"
stop rich

# The target's CRIU starts only when the file "gate" exists, and fails if the file "fail" exists.
on n2 sh -c 'cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu; echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' <<'X'
#!/bin/sh
[ "$2" != swrk ] || until [ -e /run/gate ]; do sleep 0.05; done
[ "$2" != swrk ] || [ ! -e /run/fail ] || exit 1
exec /opt/criu-testing/criu "$@"
X
restart_netd n2
# held_at_gate NAME: begin a migration to n2, and wait until the source has sent the images.
held_at_gate()
{
	on n2 rm -f /run/gate /run/fail
	on n1 netctl migrate "$1" n2 >"$TMP/out" 2>&1 &
	move=$!
	wait_get n1 moves '.[0].step' image-complete 30
}
kill_supervisor() { on n1 pkill -KILL -f "^ssi-run --detach --name $1 "; }

step "if the source's supervisor dies and the migration succeeds, netd moves the old copy aside"
on n1 mkdir /srv/kept
start n1 kept /srv/kept
held_at_gate kept
kill_supervisor kept
on n2 touch /run/gate
wait $move || :
wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n2 running"
stop kept
wait_for "the placeholder" 10 has_left n1 /srv/kept
assert_eq "$(on n1 ssi-run --name kept --data /srv/kept cat /etc/nodename)" n2

step "a backup on the former node fails and deletes nothing, however it names the directory"
on n1 sh -c 'mkdir -p /var/tmp/backup/kept; touch /var/tmp/backup/kept/saved'
back_up() { assert_fails 23 on n1 rsync -a --delete "$@" 2>/dev/null && assert on n1 test -e /var/tmp/backup/kept/saved; }
back_up /srv/kept /var/tmp/backup/
back_up /srv/kept/ /var/tmp/backup/kept/
back_up /srv/ /var/tmp/backup/
assert_fails 1 on n1 dd if=/dev/zero of=/srv/kept/new count=1 2>/dev/null

step "a guard that is stopped leaves a link, which the next guard replaces"
netd=$(on n1 pgrep -ox netd)
on n1 sh -c "kill -STOP $netd; pkill -x ssi-absent"
wait_for "the link" 10 on n1 test -L /srv/kept
on n1 kill -CONT "$netd"
wait_for "the placeholder" 20 has_left n1 /srv/kept n2
back_up /srv/kept /var/tmp/backup/
on n1 netctl data prune kept
on n1 sh -c 'test ! -e /srv/kept && test ! -L /srv/kept && test ! -e /srv/kept.netssi-absent'

step "a program that starts to use the directory after the check is noticed before the swap"
on n1 mkdir /srv/late
on n2 mkdir /srv/late
start n1 late /srv/late
held_at_gate late
on n2 sh -c 'exec 3>/srv/late/file; sleep 1000 >/dev/null 2>&1 &'
on n2 touch /run/gate
assert_fails 1 wait $move
assert_match "$(cat "$TMP/out")" 'cannot replace /srv/late: process'
stop late

step "netssi's own reads put no events into the application's fanotify group"
# observe NAME CLASS MASK: watch a file in the data directory, and never read the events.
observe()
{
	on n1 sh -c "mkdir /var/lib/$1; echo text >/var/lib/$1/file"
	on n1 ssi-run --detach --name "$1" --data "/var/lib/$1" python3 -uc "
import ctypes, time
libc = ctypes.CDLL(None)
assert libc.fanotify_mark(libc.fanotify_init($2, 0), 1, ctypes.c_uint64($3), -100, b'/var/lib/$1/file') == 0
print('watching')
time.sleep(1000)"
	wait_for "the mark" 10 on n1 sh -c "netctl logs $1 | grep watching"
}
observe observer 0 0x31 # FAN_ACCESS, FAN_CLOSE_NOWRITE and FAN_OPEN
for node in n3 n1; do
	assert_command 0 'copied during the freeze' n1 netctl migrate observer $node --accept data-link
done
assert_eq "$(on n1 cat /var/lib/observer/file)" text
stop observer

step "an executable whose path changes is reported"
on n1 cp /usr/bin/sleep /usr/local/bin/server
on n3 cp /usr/bin/true /usr/local/bin/server
on n1 ssi-run --detach --name server /usr/local/bin/server 1000
on n1 sh -c 'cp /usr/bin/true /usr/local/bin/new; mv /usr/local/bin/new /usr/local/bin/server'
for dry in --dry-run ''; do
	assert_command 0 'note: /usr/local/bin/server: .*/proc/self/exe' n1 netctl migrate server n3 $dry
done

step "... and is a loss if the program may find its files through that path"
on n1 sh -c 'mkdir -p /opt/app; cp /usr/bin/perl /opt/app/'
on n1 ssi-run --detach --name finder /opt/app/perl -e 'sleep 1000'
loses executable-path finder n3 '/opt/app/perl: .*/proc/self/exe'
