#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verifies that the runtime files of an application in /run and /tmp are migrated with it, and that sockets,
# named pipes and files of other programs with the same names on the target node are left alone.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts sockets temporary foreign restore directories
cluster_up 2
cluster_vip 2
tmpdir

cat >"$NETDIR/share/server" <<'X'
import os, socket, sys
s = socket.socket(socket.AF_UNIX)
try:
    os.unlink(sys.argv[2])
except FileNotFoundError:
    pass
s.bind(sys.argv[2])
s.listen()
while True:
    c, _ = s.accept()
    c.sendall(sys.argv[1].encode())
    c.close()
X
socket_answers() { [ "$(on "$1" socat -u "unix:$2" - 2>&1)" = "$3" ]; }
background() { on "$1" sh -c 'setsid "$@" >/dev/null 2>&1 </dev/null &' - "${@:2}"; }
refused()
{
	assert_fails 1 on n1 netctl migrate "$1" n2 --dry-run >"$TMP/out" 2>"$TMP/err"
	has -E "$2" <"$TMP/out" || fail "--dry-run says: $(cat "$TMP/out")"
	assert_fails 1 on n1 netctl migrate "$1" n2 2>"$TMP/err"
	has -E "$2.*" <"$TMP/err" || fail "$(cat "$TMP/err")"
	assert_eq "$(get n1 moves length)" 0
}
# looks APP: wait until APP has checked its files again. APP creates the directory APP.looked after each
# check.
looks()
{
	local i
	for i in 1 2; do # the first check may have started before this call
		rmdir "$NETDIR/share/$1.looked" 2>/dev/null || :
		wait_for "$1 checks its files" 10 test -d "$NETDIR/share/$1.looked"
	done
}
over() { on "$1" netctl signal "$2" KILL; wait_get n1 apps "map(select(.app == \"$2\")) | length" 0; }
criu_is() { on "$1" sh -c "echo 'criu = $2' >/etc/netssi/netd.conf"; restart_netd "$1"; }
mails() { on "$1" ls /srv/queue | sed -n 's/^mail//p' | sort -n; }
queue_is_past() { [ "$(mails "$1" | tail -n 1)" -gt "$2" ] 2>/dev/null; }

sockets()
{
	step "a server on the target node keeps its UNIX socket"
	background n2 python3 /share/server host /run/db.sock
	on n1 ssi-run --detach --name db python3 /share/server application /run/db.sock
	wait_for "the host's server" 10 socket_answers n2 /run/db.sock host
	wait_for "the application" 10 socket_answers n1 /run/db.sock application
	refused db '/run/db.sock.*n2: another program.s socket has this name'
	socket_answers n2 /run/db.sock host || fail "another program answers on the host's socket"

	step "... but the stale socket of a server that has exited is replaced"
	on n2 pkill -f 'server host'
	for to in n2 n1 n2 n1; do
		on n1 netctl migrate db $to | has "migrated to $to"
		wait_for "the application answers on $to" 5 socket_answers $to /run/db.sock application
	done

	over n1 db

	step "... the same holds for abstract names, which are per network namespace"
	cat >"$NETDIR/share/abstract" <<'X'
import socket, sys
s = socket.socket(socket.AF_UNIX)
s.bind(b"\0db\0\xff")
s.listen()
kept = socket.socket(socket.AF_UNIX)
kept.connect(b"\0db\0\xff")
inner, _ = s.accept()
while True:
    c, _ = s.accept()
    kept.sendall(sys.argv[1].encode())
    c.sendall(inner.recv(100))
    c.close()
X
	abstract() { [ "$(on "$1" python3 -c 'import socket; s = socket.socket(socket.AF_UNIX); s.connect(b"\0db\0\xff"); print(s.recv(100).decode())' 2>&1)" = "$2" ]; }
	background n2 python3 /share/abstract host
	on n1 ssi-run --detach --name db python3 /share/abstract application
	wait_for "the host's server" 10 abstract n2 host
	wait_for "the application" 10 abstract n1 application
	refused db '@db.*n2: another program.s socket has this name'
	abstract n2 host || fail "another program answers on the host's socket"
	on n2 pkill -f 'abstract host'
	for to in n2 n1; do
		on n1 netctl migrate db $to | has "migrated to $to"
		wait_for "the application answers on $to" 5 abstract $to application
	done
	over n1 db

	step "a server that starts on the target node after the check does not lose its socket"
	on n1 ssi-run --detach --name db python3 /share/server application /run/db.sock
	wait_for "the application" 10 socket_answers n1 /run/db.sock application
	on n2 sh -c 'cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu' <<'X'
#!/bin/sh
[ "$2" != swrk ] || { : >/run/starts; until [ -e /run/listens ]; do :; done; }
exec /opt/criu-testing/criu "$@"
X
	criu_is n2 /etc/netssi/criu
	background n2 sh -c 'until [ -e /run/starts ]; do :; done; rm /run/db.sock; exec python3 /share/server host /run/db.sock'
	background n2 sh -c 'until socat -u unix:/run/db.sock - | grep host; do :; done; : >/run/listens'
	assert_fails 1 on n1 netctl migrate db n2 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" '/run/db.sock: another program uses this socket path'
	socket_answers n2 /run/db.sock host || fail "another program answers on the host's socket"
	wait_for "the application" 5 socket_answers n1 /run/db.sock application
	criu_is n2 /opt/criu-testing/criu
	on n2 pkill -f 'server host'
	over n1 db
}

temporary()
{
	step "a temporary file is migrated in both directions"
	cat >"$NETDIR/share/temp" <<'X'
import os, tempfile, time
os.umask(0o077)
f = tempfile.NamedTemporaryFile(dir=os.environ["WHERE"], prefix="own-")
f.write(bytes(range(256)) * 40)
f.flush()
while True:
    os.lseek(f.fileno(), 0, os.SEEK_SET)
    assert os.read(f.fileno(), 20000) == bytes(range(256)) * 40
    # The inode number changes with the node, so a migration between the two calls needs a second look.
    assert any(os.stat(f.name).st_ino == os.fstat(f.fileno()).st_ino for _ in range(2))
    os.makedirs("/share/temp.looked", exist_ok=True)
    time.sleep(0.01)
X
	for where in /tmp /var/tmp; do
		on n1 ssi-run --detach --name temp env WHERE=$where python3 /share/temp
		own() { on "$1" sh -c "stat -c '%n %a %u %s' $where/own-*" 2>/dev/null; }
		wait_for "its file" 10 own n1
		was=$(own n1)
		assert_match "$was" ' 600 0 10240$'
		for to in n2 n1 n2; do
			on n1 netctl migrate temp $to | has "migrated to $to"
			assert_eq "$(own $to)" "$was"
			[ $to != n2 ] || assert_empty on n1 find $where -name 'own-*'
		done
		looks temp
		over n2 temp
		on n2 sh -c "rm $where/own-*"
	done

	step "... also while the application keeps creating temporary files"
	on n1 ssi-run --detach --name comes python3 -c '
import tempfile
while True:
    f = tempfile.NamedTemporaryFile(prefix="comes-")
    f.write(b"x" * 5000)
    f.flush()'
	for to in n2 n1 n2 n1 n2; do
		on n1 netctl migrate comes $to | has "migrated to $to"
	done
	over n2 comes

	step "two Java programs with the same PID both map /tmp/hsperfdata_USER/PID and still migrate"
	cat >"$NETDIR/share/java" <<'X'
import mmap, os, sys, time
os.makedirs("/tmp/hsperfdata_root", exist_ok=True)
with open("/tmp/hsperfdata_root/%d" % os.getpid(), "w+b") as f:
    f.truncate(32768)
    m = mmap.mmap(f.fileno(), 32768)
m[0:3] = sys.argv[1].encode()
while True:
    assert m[0:3] == sys.argv[1].encode()
    os.makedirs("/share/%s.looked" % sys.argv[1], exist_ok=True)
    time.sleep(0.01)
X
	on n1 ssi-run --detach --name one python3 /share/java one
	on n2 ssi-run --detach --name two python3 /share/java two
	mapped() { on "$1" grep -a "$2" -r -l /tmp/hsperfdata_root; }
	wait_for "both programs are ready" 10 mapped n1 one
	wait_for "both programs are ready" 10 mapped n2 two
	for to in n2 n1 n2; do
		on n1 netctl migrate one $to | has "migrated to $to"
	done
	on n1 netctl migrate two n1 | has 'migrated to n1'
	looks one
	looks two
	assert_eq "$(get n1 apps '[.[] | "\(.app) \(.node) \(.state)"] | sort | join(", ")')" "one n2 running, two n1 running"
	over n2 one
	over n1 two

	step "a deleted working directory is also deleted on the target node, including on shared storage"
	# readlink fails if an unrelated process exits after the shell has expanded the pattern.
	in_gone() { on "$1" sh -c 'readlink /proc/[0-9]*/cwd || :' | has "^$2.* (deleted)$"; }
	for dir in /srv/gone /share/gone /tmp/gone /share/above/gone; do
		on n1 ssi-run --detach --name gone sh -c "mkdir -p $dir; cd $dir; rmdir $dir; rmdir /share/above; exec sleep 1000" 2>/dev/null
		wait_for "the application is ready" 5 in_gone n1 "$dir"
		for to in n2 n1 n2; do
			on n1 netctl migrate gone $to --dry-run | has "gone can be migrated to $to"
			on n1 netctl migrate gone $to | has "migrated to $to"
			in_gone $to "$dir" || fail "unexpected working directory: $(on $to sh -c 'readlink /proc/[0-9]*/cwd')"
		done
		over n2 gone
		assert_empty on n2 find /srv /share /tmp -name '*gone*'
	done
}

foreign()
{
	step "a named pipe with both ends in the application is migrated; another program's pipe on the target node is left alone"
	on n1 ssi-run --detach --name pipe python3 -c '
import os, time
os.mkfifo("/run/own.pipe")
os.chmod("/run/own.pipe", 0o620)
fd = os.open("/run/own.pipe", os.O_RDWR)
n = 0
while True:
    n += 1
    os.write(fd, b"%08d" % n)
    assert os.read(fd, 8) == b"%08d" % n
    time.sleep(0.001)'
	wait_for "the application is ready" 5 on n1 test -p /run/own.pipe
	on n2 mkfifo /run/own.pipe
	background n2 sh -c 'exec cat <>/run/own.pipe'
	wait_for "a reader" 5 on n2 pgrep -x cat
	refused pipe '/run/own.pipe.*n2: process [0-9]* on the target node uses this named pipe'
	on n2 sh -c 'pkill -x cat; rm /run/own.pipe'
	for to in n2 n1; do
		on n1 netctl migrate pipe $to | has "migrated to $to"
		assert_eq "$(on $to stat -c '%F %a' /run/own.pipe)" "fifo 620"
	done
	over n1 pipe

	step "... and so is another program's file, in any directory"
	on n1 ssi-run --detach --name fixed sh -c 'umask 022; mkdir /tmp/fixed; exec 3<>/tmp/fixed/state; echo mine >&3; exec sleep 1000'
	wait_for "its file" 5 on n1 test -s /tmp/fixed/state
	on n2 sh -c 'mkdir /tmp/fixed; echo host >/tmp/fixed/state'
	refused fixed "/tmp/fixed/state.*n2: another program's file has this name on the target node; run .rm /tmp/fixed/state. on the target node"
	assert_eq "$(on n2 cat /tmp/fixed/state)" host
	on n2 rm /tmp/fixed/state
	background n1 sh -c 'exec 3<>/tmp/fixed/state; exec sleep 1001'
	wait_for "another program opens the file" 5 on n1 pgrep -f 'sleep 1001'
	refused fixed '/tmp/fixed/state.*n2: .*is missing on the target node.*process [0-9]* outside the application also uses this file'
	on n1 pkill -f 'sleep 1001'

	step "an aborted migration leaves no files on the target node"
	on n2 sh -c 'printf "%s\n" "#!/bin/sh" "[ \$2 != swrk ] || exit 1" "exec /opt/criu-testing/criu \"\$@\"" >/etc/netssi/criu'
	on n2 chmod 755 /etc/netssi/criu
	criu_is n2 /etc/netssi/criu
	assert_fails 1 on n1 netctl migrate fixed n2 2>/dev/null
	assert_empty on n2 ls /tmp/fixed
	assert_eq "$(on n1 cat /tmp/fixed/state)" mine
	criu_is n2 /opt/criu-testing/criu
	on n1 netctl migrate fixed n2 | has 'migrated to n2'
	assert_eq "$(on n2 cat /tmp/fixed/state)" mine

	step "a program that opens the application's file after the check keeps that file"
	on n1 ssi-run --detach --name opened sh -c 'exec 3<>/tmp/opened; echo both >&3; exec sleep 1000'
	wait_for "its file" 5 on n1 test -s /tmp/opened
	on n1 sh -c 'rm -f /run/starts; cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu' <<'X'
#!/bin/sh
[ "$2" != swrk ] || { : >/run/starts; until [ -e /run/opened ]; do :; done; }
exec /opt/criu-testing/criu "$@"
X
	criu_is n1 /etc/netssi/criu
	background n1 sh -c 'until [ -e /run/starts ]; do :; done; exec 3>>/tmp/opened; : >/run/opened; exec sleep 1001'
	on n1 netctl migrate opened n2 | has 'migrated to n2'
	assert_eq "$(on n2 cat /tmp/opened)" both
	assert_eq "$(on n1 cat /tmp/opened)" both "the other program's file"
	on n1 pkill -f 'sleep 1001'
	criu_is n1 /opt/criu-testing/criu
	over n2 opened

	step "a checkpoint contains the runtime files"
	on n2 netctl checkpoint fixed /var/tmp/kept | has 'was stopped'
	on n2 rm -r /tmp/fixed
	on n2 netctl restore /var/tmp/kept >/dev/null
	assert_eq "$(on n2 cat /tmp/fixed/state)" mine
	over n2 fixed
}

restore()
{
	step "a restore that fails or is killed preserves data written to the runtime files since the checkpoint"
	on n1 ssi-run --detach --name later sh -c 'exec 3<>/tmp/later; echo old >&3; exec sleep 1000'
	wait_for "its file" 5 on n1 test -s /tmp/later
	on n1 netctl checkpoint later /var/tmp/later | has 'was stopped'
	# A mock CRIU. The first image arrives after the runtime files have been created. From then on symlinks are
	# not followed, so no program can start (/lib64 is a symlink) and the script uses only shell builtins.
	on n1 sh -c 'echo what is newer >/tmp/later; cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu' <<'X'
#!/bin/sh
[ "$2" = swrk ] || exec /opt/criu-testing/criu "$@"
printf '\010\012\020\001\122\004\010\004\020\002' >&3 # answers the request for its version with 4.2
printf '\001' >&9 # records the first hook
read -r image </run/netssi/images/later/inventory.img
read -r had </tmp/later
echo "$had" >/run/had
[ ! -p /run/stall ] || : </run/stall # blocks, because the pipe has no writer
exit 1
X
	criu_is n1 /etc/netssi/criu
	assert_fails 1 on n1 netctl restore /var/tmp/later 2>"$TMP/err"
	assert_eq "$(on n1 cat /run/had)" old "its file while it was restored: $(cat "$TMP/err")"
	assert_eq "$(on n1 cat /tmp/later)" "what is newer"
	on n1 sh -c 'rm /run/had; mkfifo /run/stall'
	ended() { ! on "$1" pgrep -x ssi-run >/dev/null; }
	wait_for "the end of its supervisor" 10 ended n1
	on n1 netctl restore /var/tmp/later >/dev/null 2>&1 &
	restart=$!
	wait_for "its files" 20 on n1 test -s /run/had # no other process may open the files before that
	assert_eq "$(on n1 cat /tmp/later)" old
	on n1 pkill -KILL -x ssi-run
	newer() { [ "$(on n1 cat /tmp/later)" = "what is newer" ]; }
	wait_for "the newer content is back" 10 newer
	! wait $restart || fail "the restore reported success although it was killed"
	criu_is n1 /opt/criu-testing/criu

	step "... a restore is refused if a file has grown too large to preserve, and succeeds once the file is moved away"
	on n1 truncate -s 65M /tmp/later
	assert_fails 1 on n1 netctl restore /var/tmp/later 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" '/tmp/later: the existing file has grown too large to be overwritten safely; nothing was started; move the file away'
	assert_eq "$(on n1 stat -c %s /tmp/later)" $((65 << 20))
	on n1 mv /tmp/later /tmp/grown
	on n1 netctl restore /var/tmp/later >/dev/null
	assert_eq "$(on n1 cat /tmp/later)" old
	over n1 later
	wait_for "the end of its supervisor" 10 ended n1

	step "... every successful restore gets the checkpoint's file, also if the original was deleted or was on another node"
	on n1 tar c -C /var/tmp later | on n2 tar x -C /var/tmp
	for at in n1 n1 n1 gone n1 n1 n2 n2; do
		if [ $at = gone ]; then
			on n1 rm /tmp/later
			continue
		fi
		on $at netctl restore /var/tmp/later >/dev/null
		assert_eq "$(on $at cat /tmp/later)" old
		on $at sh -c 'echo what is newer >/tmp/later'
		over $at later
		wait_for "the end of its supervisor" 10 ended $at
	done
	on n2 rm /tmp/later

	step "... and the restored file is migrated with the application"
	on n1 netctl restore /var/tmp/later >/dev/null
	on n1 netctl migrate later n2 | has 'migrated to n2'
	assert_eq "$(on n2 cat /tmp/later)" old
	on n1 test ! -e /tmp/later || fail "the file is still on n1"
	over n2 later
}

directories()
{
	step "a mail server's queue directory that contains a socket is migrated"
	cat >"$NETDIR/share/queue" <<'X'
import os, socket
s = socket.socket(socket.AF_UNIX)
s.bind("/srv/queue/socket")
s.listen()
n = 0
while True:
    n += 1
    with open("/srv/queue/mail%d" % n, "w") as f:
        f.write("%10d" % n * 500)
    if n > 300:
        with open("/srv/queue/mail%d" % (n - 300)) as f:
            assert f.read() == "%10d" % (n - 300) * 500
        os.unlink("/srv/queue/mail%d" % (n - 300))
X
	on n1 mkdir -p /srv/queue
	on n1 ssi-run --detach --data /srv/queue --name queue python3 /share/queue
	wait_for "its queue" 10 queue_is_past n1 300
	for to in n2 n1 n2; do
		on n1 netctl migrate queue $to | has "migrated to $to"
		on $to netctl freeze queue
		mails $to >"$TMP/mails"
		first=$(head -n 1 "$TMP/mails") last=$(tail -n 1 "$TMP/mails")
		assert_match $((last - first + 1)) '^30[01]$' "the length of the queue"
		seq "$first" "$last" | diff - "$TMP/mails" || fail "the queue on $to has gaps"
		on $to netctl thaw queue
		# The server compares each mail with its original before it deletes it.
		wait_for "the server has delivered the migrated mails" 10 queue_is_past $to $((last + 301))
	done
	on n2 socat -u /dev/null unix:/srv/queue/socket
	over n2 queue

	step "the refusal for an SQLite database does not suggest --data, which would not help"
	on n1 mkdir /srv/small
	on n1 ssi-run --detach --name small python3 -c '
import time
files = [open("/srv/small/db" + end, "w+b") for end in ("", "-wal")]
files[0].write(b"SQLite format 3\0" + bytes(4080))
files[0].flush()
time.sleep(1000)'
	wait_for "its database" 5 on n1 test -s /srv/small/db
	refused small '/srv/small/db.*n2: .*is missing on the target node.*stop the program, copy /srv/small to a volume'
	has -e '/srv/small: .*outside its data.*--volume' "$TMP/out"
	lacks -e --data <"$TMP/out" || fail "the error suggests --data, which does not help"
	over n1 small
}

for part in "${PARTS[@]}"; do
	"$part"
done
