#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that --data directories are copied to the target node in pre-copy iterations while the
# application modifies them in many ways. The application must resume with exactly the content that it left,
# and an aborted migration must leave nothing behind.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

D=/var/tmp/d
# The workload modifies the directory only while /var/tmp/go exists.
cat >"$TMP/busy" <<'X'
#!/bin/bash
cd /var/tmp/d || exit
for ((i = 0; ; i++)); do
	sleep 0.01
	[ -e /var/tmp/go ] || continue
	printf %08d $i | dd of=inplace bs=8 seek=$((i % 1000)) conv=notrunc status=none
	printf %08d $i | dd of=linked.b bs=8 seek=$((i % 10)) conv=notrunc status=none
	echo $i >>log
	echo $i >new.$i; rm -f new.$((i - 20))
	ln -sfn $i symbolic
	mkdir -p deep/$((i % 7))/x; echo $i >deep/$((i % 7))/x/y; mv -T deep/$((i % 7)) moved; rm -rf moved.old; mv -T moved moved.old
	if [ -d kind ]; then rm -rf kind; echo $i >kind; else rm -f kind; mkdir -p kind/of/dir; echo $i >kind/of/file; fi
	echo $i >replaced.tmp; mv replaced.tmp replaced
	chmod $((600 + i % 8)) mode
	truncate -s $((i * 4096 % 100000)) sparse
	dd if=/dev/urandom of=large bs=4000 count=3 seek=$((RANDOM % 500)) conv=notrunc status=none
	case $((i % 8)) in
	1) truncate -s $((1500000 + RANDOM * 20)) large ;;
	2) fallocate --punch-hole --offset $((RANDOM * 30)) --length $((RANDOM * 4)) large ;;
	3) ln -f large large.link ;;
	4) rm large.link ;;
	6) [ $((i % 3)) != 0 ] || { head -c 1500000 big >large.tmp; mv large.tmp large; } ;;
	esac
done
X
for n in n1 n2; do
	on $n sh -c 'cat >/var/tmp/busy; chmod 755 /var/tmp/busy' <"$TMP/busy"
	on $n mkdir -p $D
done
on n2 sh -c "echo before >$D/old"
on n1 sh -c "cd $D; head -c 30000000 /dev/urandom >big; head -c 100000 big >inplace; head -c 80 big >linked.a; ln linked.a linked.b
	mkfifo fifo; mkdir -m 2750 sub; seq 5000 | (cd sub && xargs touch); touch mode ./-n 'a
b' ' c'; chown 65534 sub/7"

# content NODE: print the metadata and checksum of every file in the directory.
content()
{
	on "$1" sh -c "cd $D && find . -type d -printf '%p %y %m %U %G\n' -o -printf '%p %y %m %U %G %s %Ts %n %l\n' | LC_ALL=C sort; find . -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum"
}
size() { on n1 sh -c "cat $D/log 2>/dev/null | wc -c"; }
grows() { [ "$(size)" -gt "$1" ]; }

on n1 touch /var/tmp/go
on n1 ssi-run --detach --name busy --data $D /var/tmp/busy
wait_for "changes" 10 grows 50

# A CRIU wrapper for the target node. It fails while /run/fail exists. Otherwise it pauses with the
# directory installed, before the application resumes, until /run/gate exists.
cat >"$TMP/criu" <<'X'
#!/bin/bash
[ ! -e /run/fail ] || exit 1
[ "$2" != swrk ] || [ -e /run/gate ] || ( (
	# Use only builtins: symlinks are not followed during a restore, so no program can start.
	exec 3>&- 4>&- 5>&- 6>&- 9<> <(:)
	image="/run/netssi/images/*/inventory.img" # a FIFO until CRIU waits on it for the image
	until [ -p $image ]; do read -rt 0.002 <&9; done
	while [ -p $image ]; do read -rt 0.002 <&9; done
	kill -STOP $$
	until [ -e /var/tmp/d/big ] && [ ! -e /var/tmp/d/old ]; do read -rt 0.002 <&9; done
	: >/run/stands
	until [ -e /run/gate ]; do read -rt 0.05 <&9; done
	kill -CONT $$
) & )
exec REAL "$@"
X
on n2 sh -c 'cd /etc/netssi; real=$(sed -n "s/^criu = //p" netd.conf 2>/dev/null); sed "s|REAL|${real:-criu}|" >criu; chmod +x criu
	echo "criu = /etc/netssi/criu" >netd.conf; touch /run/fail' <"$TMP/criu"
cluster netd n2 stop
cluster netd n2 start
wait_get n2 status '.[0].state' up
wait_get n1 vips '.[0].nodes[] | select(.node == "n2") | .state' up

step "an aborted migration leaves the target directory unchanged"
assert_fails 1 on n1 netctl migrate busy n2
wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n1 running"
assert_eq "$(on n2 cat $D/old)" before
nothing_left() { [ "$(on n2 ls /var/tmp | xargs)" = "busy d" ]; }
wait_for "nothing left on n2" 10 nothing_left # the removal is asynchronous
wait_for "changes" 10 grows "$(($(size) + 100))"

step "migrate while the application modifies the directory"
on n2 rm /run/fail
on n1 netctl migrate busy n2 -j >"$TMP/json" 2>"$TMP/err" &
move=$!
in_place() { on n2 test -e /run/stands; }
wait_for "the directory" 20 in_place
assert_eq "$(get n1 moves length)" 1 "migrations in progress"
content n1 >"$TMP/n1"
content n2 >"$TMP/n2"
diff "$TMP/n1" "$TMP/n2" || fail "the directory differs on the target node"
[ "$(wc -l <"$TMP/n2")" -gt 10000 ] || fail "the target directory is incomplete"
on n2 touch /run/gate /var/tmp/go
wait $move || fail "$(cat "$TMP/err")"
cat "$TMP/json"
jq -e '.[0] | .rounds >= 2 and .frozen_bytes * 4 < .bytes and .bytes > 30000000' "$TMP/json" >/dev/null
check_progress() { [ "$(on n2 sh -c "cat $D/log | wc -c")" -gt "$1" ]; }
wait_for "changes on n2" 10 check_progress "$(($(size) + 100))"
only_it() { [ "$(on n2 ls /var/tmp | xargs)" = "busy d d.before go" ]; }
wait_for "temporary directories are removed" 10 only_it
assert_eq "$(on n2 ls $D.before)" old

step "the stale copy on the source node is not mistaken for the directory"
wait_for "the placeholder" 10 has_left n1 $D n2
on n1 test -e $D.moved/big
assert_fails 125 on n1 ssi-run --name late --data $D true 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "$D: application busy uses this directory"
on n1 sh -c "rmdir $D; mkdir $D; touch $D/mine; cd $D; sleep 1000 & echo \$! >/run/mine"
assert_fails 1 on n1 netctl migrate busy n1 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "$D: n1: this is the working directory of process.*stop that process"
on n1 sh -c "kill \$(cat /run/mine); rm -r $D; ln -s n2:$D $D"
on n1 netctl migrate busy n1
only_it1() { [ "$(on n1 ls /var/tmp | xargs)" = "busy d go" ] && on n1 test -d $D; }
wait_for "temporary directories on n1 are removed" 10 only_it1
wait_for "the placeholder" 10 has_left n2 $D n1

step "a target node whose supervisor is killed after installing the directory does not treat the copy as valid"
on n2 rm -f /run/gate /run/stands
only_it2() { [ "$(on n2 ls /var/tmp | xargs)" = "busy d d.before go" ]; }
on n1 netctl migrate busy n2 >/dev/null 2>&1 &
move=$!
wait_for "the directory" 20 in_place
# A supervisor that outlived one of its workers would put the old directory back, so stop them all first.
on n2 sh -c 'pkill -STOP -x ssi-run; pkill -KILL -x ssi-run'
assert_fails 1 wait $move
wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n1 running"
wait_for "netd rolls the swap back" 10 has_left n2 $D
on n2 touch /run/gate
on n1 netctl migrate busy n2
wait_for "changes on n2" 10 check_progress 1
wait_for "temporary directories are removed" 10 only_it2

step "a large file with few changes is copied before the freeze"
cat >"$NETDIR/share/pages" <<'X'
import os, random, time
fd = os.open("/var/tmp/pages/file", os.O_RDWR)
for i in range(1 << 30):
    os.pwrite(fd, os.urandom(8192), 8192 * random.randrange(5000))
    os.pwrite(fd, b"%08d" % i, 0)
    time.sleep(0.02)
X
on n1 sh -c 'mkdir /var/tmp/pages; { printf %08d 0; head -c 50000000 /dev/urandom; } >/var/tmp/pages/file'
on n1 ssi-run --detach --name pages --data /var/tmp/pages python3 /share/pages
written() { local n; n=$(on "$1" head -c 8 /var/tmp/pages/file) && [ "$((10#$n))" -gt "$2" ]; }
wait_for "pages" 10 written n1 20
on n1 netctl migrate pages n2 -j | tee "$TMP/json"
jq -e '.[0] | .frozen_bytes < 10000000 and .bytes > 50000000' "$TMP/json" >/dev/null
wait_for "more pages" 10 written n2 "$((10#$(on n1 head -c 8 /var/tmp/pages.moved/file) + 20))"
on n2 netctl signal pages KILL

step "a mapped file with two hard links remains one file and keeps its content"
cat >"$NETDIR/share/names" <<'X'
import mmap, os, time
os.chdir("/var/tmp/names")
with open("a\nb", "w+b") as f:
    f.write(bytes(20000))
    f.flush()
    m = mmap.mmap(f.fileno(), 20000)
os.link("a\nb", "c")
for i in range(1 << 30):
    m[9000:9008] = b"%08d" % i
    time.sleep(0.01)
    open("named", "w").write("%d %d" % (i, int(m[9000:9008]) == i == int(open("c", "rb").read()[9000:9008])))
X
on n1 mkdir /var/tmp/names
on n1 ssi-run --detach --name names --data /var/tmp/names python3 /share/names
named() { local n same; read -r n same <<<"$(on "$1" cat /var/tmp/names/named 2>/dev/null)"; [ "${n:-0}" -gt "$2" ] && assert_eq "$same" 1 "the same by both names"; }
wait_for "the application writes" 5 named n1 150
on n1 netctl migrate names n2
wait_for "the application keeps writing" 5 named n2 200
on n2 netctl signal names KILL

step "an application restarted on its first node runs on the node that has its directory"
on n2 netctl signal busy KILL
wait_get n1 apps length 0
# shellcheck disable=SC2016 # expanded on the node
assert_fails 5 on n1 sh -c 'echo word | ssi-run --name again --data $0 sh -c "read -r word; read -r host </etc/nodename
	echo \$word \$host \$(ls -d $0/big); exit 5"' $D >"$TMP/out" 2>"$TMP/err"
assert_eq "$(cat "$TMP/out")" "word n2 $D/big"
assert_match "$(cat "$TMP/err")" "$D is on n2"
on n1 ssi-run --detach --name again --data $D sleep 1000
wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n2 running"
on n1 netctl migrate again n1
wait_for "the placeholder" 10 has_left n2 $D n1
on n1 test -e $D/big
on n1 netctl signal again KILL

step "a mount inside the directory blocks migration"
on n1 mkdir -p /var/tmp/outer/inner
on n1 mount -t tmpfs none /var/tmp/outer/inner
on n1 ssi-run --detach --name outer --data /var/tmp/outer sleep 1000
assert_fails 1 on n1 netctl migrate outer n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/var/tmp/outer/inner: a file system mounted inside a data directory'
on n1 netctl signal outer KILL
on n1 umount /var/tmp/outer/inner
assert_fails 125 on n1 ssi-run --data /var/tmp/outer --data /var/tmp/outer/inner true 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'specify each directory once'

step "locked files and an unlinked file are migrated"
cat >"$NETDIR/share/locks" <<'X'
import fcntl, os, time
os.chdir("/var/tmp/locks")
whole = open("whole", "w")
fcntl.flock(whole, fcntl.LOCK_EX)
part = open("part", "w+")
fcntl.lockf(part, fcntl.LOCK_EX, 10, 5)
gone = open("gone", "w+")
gone.write("kept")
gone.flush()
os.unlink("gone")
while not os.path.exists("ask"):
    time.sleep(0.02)
gone.seek(0)
open("said", "w").write(gone.read())
time.sleep(1000)
X
on n1 mkdir /var/tmp/locks
on n1 ssi-run --detach --name locks --data /var/tmp/locks python3 /share/locks
wait_for "its files" 5 on n1 test -e /var/tmp/locks/part
wait_get n1 apps '.[0].state' running
on n1 netctl migrate locks n2
assert_fails 1 on n2 flock -n /var/tmp/locks/whole true
assert_fails 1 on n2 python3 -c 'import fcntl; fcntl.lockf(open("/var/tmp/locks/part", "w"), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 14)' 2>/dev/null
on n2 python3 -c 'import fcntl; fcntl.lockf(open("/var/tmp/locks/part", "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 15)'
on n2 touch /var/tmp/locks/ask
said() { [ "$(on n2 cat /var/tmp/locks/said 2>/dev/null)" = kept ]; }
wait_for "the content of the unlinked file" 5 said
on n2 netctl signal locks KILL

step "two applications cannot use the same or nested directories"
for n in n1 n2; do
	on $n mkdir -p /var/tmp/two/inner
done
on n1 ssi-run --detach --name one --data /var/tmp/two sleep 1000
assert_fails 125 on n1 ssi-run --detach --name other --data /var/tmp/two/inner true 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/var/tmp/two/inner: overlaps a data directory of application one'
on n2 ssi-run --detach --name other --data /var/tmp/two/inner sleep 1000
assert_fails 1 on n1 netctl migrate one n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/var/tmp/two: n2: application other uses this directory'
on n2 pkill -KILL -x ssi-run # the directory lock is left behind
wait_get n1 apps 'map(select(.app == "other")) | length' 0
on n1 netctl data forget other
on n1 netctl migrate one n2
on n1 netctl signal one KILL

step "a target location that is full, read-only or not a directory is refused"
on n2 sh -c 'mkdir -p /srv/full /srv/fixed; touch /srv/file; mount -t tmpfs -o size=4k none /srv/full; mount -t tmpfs -o ro none /srv/fixed
	echo >/srv/full/all'
for place in "full: n2: No space left.*free some space" "fixed: n2: Read-only.*read-write" "file: n2: Not a directory"; do
	on n1 mkdir -p "/srv/${place%%:*}/d/e"
	on n1 ssi-run --detach --name place --data "/srv/${place%%:*}/d/e" sleep 1000
	assert_fails 1 on n1 netctl migrate place n2 --dry-run >"$TMP/out" 2>"$TMP/err"
	assert_match "$(cat "$TMP/out")" "^/srv/$place"
	on n1 netctl signal place KILL
	wait_get n1 apps 'map(select(.app == "place")) | length' 0
done
on n2 sh -c 'mkdir /srv/endless; mount -t tmpfs -o size=0 none /srv/endless'
on n1 mkdir -p /srv/endless/d
on n1 ssi-run --detach --name place --data /srv/endless/d sleep 1000
on n1 netctl migrate place n2 --dry-run | has 'can be migrated to n2'
on n1 netctl signal place KILL
wait_get n1 apps 'map(select(.app == "place")) | length' 0

step "a temporary link left by a killed CRIU is removed"
cat >"$NETDIR/share/nameless" <<'X'
import os, time
os.chdir("/var/tmp/nameless")
f = open("a", "w")
os.link("a", "b")
os.unlink("a")
time.sleep(1000)
X
on n2 sh -c 'real=$(sed -n "s/^exec \([^ ]*\).*/\1/p" /etc/netssi/criu); touch /run/wait /run/fail
	printf "%s\n" "#!/bin/sh" "while [ -e /run/wait ]; do sleep 0.05; done" "[ ! -e /run/fail ] || exit 1" \
		"exec $real \"\$@\"" >/etc/netssi/criu'
on n1 mkdir /var/tmp/nameless
on n1 ssi-run --detach --name nameless --data /var/tmp/nameless python3 /share/nameless
linked() { on n1 test -e /var/tmp/nameless/b -a ! -e /var/tmp/nameless/a; }
wait_for "the file without its name" 5 linked
on n1 netctl migrate nameless n2 >"$TMP/out" 2>&1 &
move=$!
wait_get n1 moves '.[0].step' image-complete 20
link=$(on n1 sh -c 'echo /var/tmp/nameless/link_remap.*')
on n1 test -e "$link" || fail "CRIU made no link"
on n1 pkill -KILL -x criu
on n2 rm /run/wait
assert_fails 1 wait $move
assert_eq "$(on n1 ls /var/tmp/nameless)" b "after a dump that failed"
on n1 ln /var/tmp/nameless/b "$link" # as if the supervisor had been killed, too
on n2 rm /run/fail
on n1 netctl migrate nameless n2 | has 'migrated to n2'
assert_eq "$(on n2 ls /var/tmp/nameless)" b
on n2 netctl signal nameless KILL

step "for a symlink, ssi-run warns that only the link's target is migrated"
on n1 sh -c 'mkdir /var/tmp/real && ln -s real /var/tmp/link && ssi-run --data /var/tmp/link true' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'link to /var/tmp/real.*other nodes'

step "a log file continues in the target node's own file, which is created if missing"
on n1 sh -c 'mkdir -m 755 /var/log/logs; cd /var/log/logs; install -m 640 -o 7 -g 8 /dev/null log
	echo conf >/srv/conf; chmod 640 /srv/conf
	exec ssi-run --detach --name logs sh -c "exec >>log </srv/conf; while sleep 0.01; do echo \$((n += 1)); done"'
logged() { [ "$(on "$1" sh -c 'cat /var/log/logs/log | wc -l')" -gt "$2" ]; }
wait_for "lines" 5 logged n1 20
on n2 sh -c 'mkdir -m 700 /var/log/logs; echo conf >/srv/conf' # a different mode is not a mismatch
on n2 sh -c 'cp /etc/netssi/criu /run/criu
	sed -i "2i chrt -f 99 sh -c \"until [ -e /var/log/logs/log ]; do sleep 0.001; done; kill -KILL \$\$\" &" /etc/netssi/criu'
assert_fails 1 on n1 netctl migrate logs n2
assert_empty on n2 ls /var/log/logs
on n2 cp /run/criu /etc/netssi/criu
on n1 netctl migrate logs n2
wait_for "lines on n2" 5 logged n2 20
assert_eq "$(on n2 stat -c '%a %u %g' /var/log/logs/log)" "640 7 8"
kept=$(on n1 sh -c 'cat /var/log/logs/log | wc -l')
on n2 chown 9 /var/log/logs/log # as log rotation might do
on n1 chmod 600 /var/log/logs/log
on n1 chmod 700 /var/log/logs # as private as on n2
on n1 netctl migrate logs n1
wait_for "lines on n1" 5 logged n1 $((kept + 20))
on n1 netctl signal logs KILL
wait_get n1 apps 'map(select(.app == "logs")) | length' 0
for n in n1 n2; do
	on $n cat /var/log/logs/log
done | sort -n | awk '$1 != NR { exit 1 }' || fail "a line is missing, or there twice"

step "... also a log opened read-write; a PID file, a lock file and a socket directory are created on the target node"
on n1 ssi-run --detach --name marks python3 -c '
import fcntl, os, socket, time
os.makedirs("/run/marks/in", 0o750)
pid = open("/run/marks/in/pid", "w")
pid.write("%d\n" % os.getpid())
pid.flush()
lock = open("/run/marks/lock", "w")
fcntl.flock(lock, fcntl.LOCK_EX)
s = socket.socket(socket.AF_UNIX)
os.makedirs("/tmp/marks/in")
s.bind("/tmp/marks/in/socket")
log = open("/var/log/marks", "a+")
while True:
    log.write("line\n")
    log.flush()
    time.sleep(0.01)'
marked() { on "$1" test -s /var/log/marks; }
wait_for "lines" 5 marked n1
marks() { on "$1" sh -c 'cd /run/marks; cat in/pid; stat -c "%a %s" in lock; ls /tmp/marks/in'; }
was=$(marks n1)
on n2 sh -c 'mkdir /run/marks; echo 12345 >/run/marks/lock'
on n1 netctl migrate marks n2
wait_for "lines on n2" 5 marked n2
assert_eq "$(marks n2)" "$was"
on n1 netctl migrate marks n1
on n1 netctl signal marks KILL

step "... but other programs' files are left alone: a PID file that is only read, and another user's directory"
on n1 sh -c 'echo 1111 >/run/other.pid'
on n2 sh -c 'echo 2222 >/run/other.pid; mkdir /tmp/theirs'
on n1 ssi-run --detach --name reader python3 -c '
import time
pid = open("/run/other.pid")
time.sleep(1000)'
on n1 netctl migrate reader n2 --accept file-differs
assert_eq "$(on n2 cat /run/other.pid)" 2222
on n1 netctl signal reader KILL
on n1 ssi-run --detach --name planter python3 -c '
import os, time
os.makedirs("/tmp/theirs/in")
files = [open("/tmp/theirs/" + name, "w") for name in ("file", "in/file")]
for name in ("in/file", "file", "in", ""):
    os.chown("/tmp/theirs/" + name, 99, 99)
time.sleep(1000)'
wait_for "its files" 5 on n1 test -e /tmp/theirs/in/file
assert_fails 1 on n1 netctl migrate planter n2
assert_empty on n2 ls /tmp/theirs
on n1 netctl signal planter KILL

step "... and an append-only database file is not treated as a log"
on n1 mkdir /srv/aof
on n2 sh -c 'mkdir /srv/aof; seq 100 >/srv/aof/file'
on n1 ssi-run --detach --name aof sh -c 'exec 3>>/srv/aof/file; echo 1 >&3; exec sleep 1000'
wait_for "a line" 5 on n1 test -s /srv/aof/file
assert_fails 1 on n1 netctl migrate aof n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/srv/aof/file: n2: a file that the application writes differs on the target node.*--data /srv/aof'
on n1 netctl signal aof KILL

step "an SQLite database must be closed first, because SQLite identifies it by inode"
on n1 sh -c 'mkdir /srv/lite; printf "SQLite format 3\0more" >/srv/lite/db'
on n1 ssi-run --detach --name lite --data /srv/lite sh -c 'exec 3<>/srv/lite/db 4<>/srv/lite/dovecot.index.log; until [ -e /srv/lite/close ]; do sleep 0.1; done; exec 3>&- sleep 1000'
sleep 0.2
assert_fails 1 on n1 netctl migrate lite n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/srv/lite/db: SQLite would not recognise.*on a volume.*close the database'
on n1 touch /srv/lite/close
despite 'SQLite would not recognise' on n1 netctl migrate lite n2 --accept file-identity
loses file-identity lite n1 'Dovecot identifies'
on n1 netctl signal lite KILL

step "POSIX shared memory is migrated and is private to the application"
cat >"$NETDIR/share/shm" <<'X'
import mmap, os, sys, time
fd = os.open("/dev/shm/" + sys.argv[1], os.O_RDWR | os.O_CREAT, 0o600)
os.ftruncate(fd, 1 << 20)
m = mmap.mmap(fd, 1 << 20)
if os.fork() == 0:
    while True:
        m[0:8] = b"%08d" % (int(m[0:8] or b"0") + 1)
        time.sleep(0.01)
while True:
    open("/var/tmp/counted", "w").write(m[0:8].decode())
    time.sleep(0.05)
X
sed -i 's/int(m\[0:8\] or b"0")/int(m[0:8].strip(b"\\0") or b"0")/' "$NETDIR/share/shm"

on n1 sh -c 'echo host >/dev/shm/one'
on n1 ssi-run --detach --name shm python3 /share/shm one
counted() { local n; n=$(on "$1" cat /var/tmp/counted); [ "${n:-0}" -gt "$2" ]; }
wait_for "the counter advances" 5 counted n1 20
assert_eq "$(on n1 cat /dev/shm/one)" host
on n1 netctl migrate shm n2
wait_for "the counter advances after the migration" 5 counted n2 40
on n1 ssi-run --detach --name host --ipc host python3 /share/shm two
host_shm() { on n1 test -e /dev/shm/two; }
wait_for "the file in the host's /dev/shm" 5 host_shm
assert_fails 1 on n1 netctl migrate host n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/dev/shm/two.*without --ipc host'
