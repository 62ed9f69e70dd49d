#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that an application migrates after a package upgrade has replaced its executable or libraries,
# and between nodes with different versions. The mapped files are migrated with it.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
redis n1
wait_for "an answer" 5 answers
cli set kept value
count_begin -i 5 -c 20

pid_of() { on "$1" pgrep -x redis-server; }
# mapped NODE PID SUFFIX: print the checksum of the mapped file whose name ends in SUFFIX, even if it has
# been replaced.
mapped() { on "$1" sh -c 'for f in /proc/$1/map_files/*; do case $(readlink $f) in *"$2"|*"$2 (deleted)") sha256sum <$f; exit;; esac; done' - "$2" "$3"; }
# Replace files by rename, as a package upgrade does. Appended bytes do not harm a library or an executable.
upgrade()
{
	local node=$1
	shift
	on "$node" sh -c 'for f; do f=$(readlink -f "$f"); cp -p "$f" "$f.new" && echo "$(hostname) $$" >>"$f.new" && mv "$f.new" "$f"; done' - "$@"
}
# Replace a file with one of the same size but different content, by changing an unused string.
touch_up() { on "$1" python3 -c 'import os, sys
path = os.path.realpath(sys.argv[1])
old = open(path, "rb").read()
at = old.rindex(b"Debian")
open(path + ".new", "wb").write(old[:at] + b"DEBIAN" + old[at + 6:])
os.chmod(path + ".new", os.stat(path).st_mode)
os.rename(path + ".new", path)' "$2"; }

libc=/usr/lib/x86_64-linux-gnu/libc.so.6
was=$(mapped n1 "$(pid_of n1)" libc.so.6)
server=$(mapped n1 "$(pid_of n1)" /redis-check-rdb)

go()
{
	on n2 netctl migrate redis-server "$1" -j >"$TMP/move"
	assert_eq "$(cli get kept)" value
	assert_eq "$(mapped "$1" "$(pid_of "$1")" libc.so.6)" "$was" "its libc on $1"
	assert_eq "$(mapped "$1" "$(pid_of "$1")" /redis-check-rdb)" "$server" "its program on $1"
}

step "migrate after files were replaced on the source node"
upgrade n1 $libc /usr/bin/redis-server
outdated() { get n3 "apps --outdated" "map(.app, .outdated[]) | join(\" \")"; }
assert_eq "$(outdated)" "redis-server /usr/bin/redis-check-rdb /usr/lib/x86_64-linux-gnu/libc.so.6" "applications with replaced files"
on n2 netctl apps | has '2 files'
assert_fails 1 on n2 netctl apps nobody --outdated 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'no application nobody'
on n1 netctl migrate redis-server n2 --dry-run | tee "$TMP/dry-run"
! grep -q note "$TMP/dry-run" || fail "a note between nodes of one release"
go n2
assert_empty outdated
on n2 ssi-run --detach --name newer sleep 1d
on n2 netctl apps newer --outdated # the node's last scan does not have this application
on n2 netctl signal newer KILL
wait_get n2 apps length 1
assert_eq "$(on n2 sh -c 'ls /var/lib/netssi-files 2>/dev/null | wc -l')" 0 "files sent unnecessarily"

full || exit 0
step "a request that arrives during a scan also finds an application that has started meanwhile"
on n1 sh -c 'cp /usr/bin/sleep /usr/bin/held; ssi-run --detach --name older /usr/bin/held 1d'
on n1 python3 -uc 'import ctypes, os, signal
libc = ctypes.CDLL(None)
FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_OPEN_PERM, AT_FDCWD = 4, 1, 0x10000, -100
events = libc.fanotify_init(FAN_CLASS_CONTENT, os.O_RDONLY)
assert libc.fanotify_mark(events, FAN_MARK_ADD, ctypes.c_uint64(FAN_OPEN_PERM), AT_FDCWD, b"/usr/bin/held") == 0
print("marked", os.getpid()); os.read(events, 24); print("held"); signal.pause()' >"$TMP/holder" </dev/null &
wait_for "the mark" 20 has marked "$TMP/holder"
on n1 netctl apps older --outdated &
first=$!
wait_for "the scan" 20 has held "$TMP/holder"
on n1 ssi-run --detach --name newer sleep 1d
on n1 strace -o /run/request -e trace=sendto,sendmsg,write netctl apps newer --outdated &
request=$!
wait_for "the second request" 20 on n1 grep -qs outdated /run/request
on n1 netctl status >/dev/null # netd has now read that request
on n1 kill "$(sed -n 's/^marked //p' "$TMP/holder")"
wait $first || fail "the request that started the scan has failed"
wait $request || fail "the answer came from the earlier scan"
on n1 sh -c 'netctl signal older KILL; netctl signal newer KILL'
wait_get n2 apps length 1

step "migrate back and forth between nodes that all have different versions"
upgrade n2 $libc /usr/bin/redis-server
touch_up n3 $libc
for to in n3 n1 n2 n3 n1 n2 n1 n3; do
	go $to
done

step "a full, read-only or noexec file store is refused before the freeze"
# assert_blocked MOUNT-OPTIONS REASON REMEDY: the target is n1, which has no matching files.
assert_blocked()
{
	on n1 mount -t tmpfs -o "mode=755,$1" store /var/lib/netssi-files
	assert_fails 1 on n2 netctl migrate redis-server n1 2>"$TMP/err"
	on n2 netctl migrate redis-server n1 --dry-run >"$TMP/dry-run" 2>&1 || :
	on n1 umount /var/lib/netssi-files
	assert_match "$(cat "$TMP/err")" "$2"
	assert_match "$(cat "$TMP/err")" "$3"
	assert_match "$(cat "$TMP/dry-run")" "$2"
	assert_eq "$(get n2 apps '.[0] | "\(.node) \(.state)"')" "n3 running"
}
assert_blocked size=65m 'too full for' 'free at least'
assert_blocked noexec 'mounted noexec' 'without noexec'
assert_blocked ro 'read-only' 'mount it writable'
on n1 mount --bind /var/lib/netssi-files /var/lib/netssi-files
on n1 mount -o remount,bind,noexec /var/lib/netssi-files
assert_fails 1 on n2 netctl migrate redis-server n1 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'mounted noexec' "a store that already has all files"
on n1 umount /var/lib/netssi-files
go n1

step "users can neither read private files in the file store nor add files to it"
on n1 sh -c 'mkdir -m 700 /opt/closed && cp /usr/bin/sleep /opt/closed/pause && exec ssi-run --detach /opt/closed/pause 100000' >"$TMP/out"
on n1 netctl migrate pause n2
closed=$(on n2 find /var/lib/netssi-files -name pause)
on n2 test -s "$closed"
as_user() { on n2 setpriv --reuid 65534 --regid 65534 --clear-groups "$@" 2>/dev/null; }
assert_fails 1 as_user head -c 1 "$closed"
assert_fails 126 as_user sh -c "exec $closed 0" # without sh, the exec would still have root's capabilities
assert_fails 2 as_user ls /var/lib/netssi-files
assert_fails 1 as_user touch "${closed%/*}/planted"
assert_fails 1 as_user touch /var/lib/netssi-files/planted
on n1 netctl signal pause KILL

step "a shell that keeps running programs migrates, even if one of them starts just before the freeze"
for n in n1 n2 n3; do
	on $n cp /usr/bin/sleep /usr/bin/rare
done
on n1 ssi-run --detach --name calls sh -c 'while :; do /usr/bin/env true; /usr/bin/rare 0.1; sleep 0.2; done' >"$TMP/out"
for to in n2 n3 n1 n2 n3 n1; do
	upgrade $to /usr/bin/env /usr/bin/true /usr/bin/rare
	on n1 netctl migrate calls $to -j >"$TMP/move"
done
on n1 netctl signal calls KILL

step "many identical applications leave an upgraded node at once, and each file is stored once"
many=16
on n1 netctl migrate redis-server n3
upgrade n1 $libc /usr/bin/sleep
for ((i = 0; i < many; i++)); do
	on n1 ssi-run --detach --name "many$i" sleep 100000 >"$TMP/out"
done
upgrade n1 $libc /usr/bin/sleep
on n2 netctl drain n1
assert_eq "$(get n2 apps "[.[] | select(.state == \"running\" and .node != \"n1\")] | length")" $((many + 1))
for n in n2 n3; do
	assert_eq "$(on $n find /var/lib/netssi-files -name sleep | wc -l)" 1 "files for $many programs on $n"
done
on n2 netctl resume n1
go n1
go n3

step "a file that the application writes is not treated as a package file, whatever its path"
on n1 sh -c 'mkdir -m 755 /opt/db; printf "%0100d" 0 >/opt/db/x'
on n1 ssi-run --detach --name db --data /opt/db python3 -c 'import mmap, os, time
f = os.open("/opt/db/x", os.O_RDWR)
read = mmap.mmap(f, 100, mmap.MAP_SHARED, mmap.PROT_READ)
while True:
    os.pwrite(f, b"%d " % (int(read[:].split()[0]) + 1), 0)
    time.sleep(0.01)'
wait_get n1 apps '.[] | select(.app == "db").state' running
written() { on "$1" sed 's/ .*//' /opt/db/x; }
more() { [ "$(written "$1")" -gt "$2" ]; }
wait_for "its first writes" 5 more n1 1
for to in n2 n3; do
	on n1 netctl migrate db $to
	wait_for "the application writes to its directory on $to" 5 more $to "$(written $to)"
done
on n1 netctl signal db KILL

step "--dry-run warns about a different distribution release"
on n1 sh -c 'sed "s/13/14/" /etc/os-release >/etc/os; rm /etc/os-release; mv /etc/os /etc/os-release'
on n2 netctl migrate redis-server n1 --dry-run | tee "$TMP/dry-run"
assert_match "$(cat "$TMP/dry-run")" 'may be incompatible; restart it'

step "a file that differs by a few bytes counts as a different file"
on n3 find /var/lib/netssi-files -name libc.so.6 | has libc
count_end

step "a checkpoint contains the executable and its libraries"
kept=/var/tmp/kept
on n3 netctl checkpoint redis-server $kept
on n3 sh -c "rm -r /var/lib/netssi-files; tar -C $kept -c 1" | on n2 sh -c "mkdir -m 700 $kept; tar -C $kept -x"
upgrade n3 $libc /usr/bin/redis-server
on n3 netctl restore $kept
wait_for "an answer" 5 answers
assert_eq "$(cli get kept)" value
assert_eq "$(mapped n3 "$(pid_of n3)" libc.so.6)" "$was" "its libc"
assert_eq "$(mapped n3 "$(pid_of n3)" /redis-check-rdb)" "$server" "its program"
on n3 netctl checkpoint redis-server $kept --leave-running -j | jq -e '.[0].bytes < 10000000' || fail "the second version has copies of its own"
on n3 netctl signal redis-server KILL
wait_get n2 apps '[.[] | select(.app == "redis-server")] | length' 0
on n2 netctl restore $kept
wait_for "an answer" 5 answers
assert_eq "$(mapped n2 "$(pid_of n2)" libc.so.6)" "$was" "its libc on another node"
