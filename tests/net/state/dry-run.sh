#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 1200
# Verifies that --dry-run agrees with the migration for each state in obstacles.table: either both succeed, or
# both refuse for the same reason, and the remedy works. Set OBSTACLES="covered new-queues" to select states.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/obstacles.py" "$NETDIR/share/"

# ---- The nodes' part of a case: before_CASE precedes the start, after_CASE follows it, and remedy_CASE ends it.

# These sysctls belong to the whole machine, so n2 only gets a file that shows another value.
lower_sysctl() { on n2 sh -c "echo $2 >/run/sysctl && mount --bind /run/sysctl /proc/sys/$1"; }
add_interface() { on "$1" ip link add lab0 type veth peer lab1; }
only_on_n1()
{
	on n2 ip link del lab0 2>/dev/null || :
	on n1 test -e /sys/class/net/lab0 || add_interface n1
}

before_many-mappings() { lower_sysctl vm/max_map_count 1000; }
remedy_many-mappings() { on n2 umount /proc/sys/vm/max_map_count; }
before_high-pid() { lower_sysctl kernel/pid_max 32768; }
remedy_high-pid() { on n2 umount /proc/sys/kernel/pid_max; }
# rival SOCAT-ADDRESS: a program outside netssi binds port 7400 on n2.
port_is_bound() { on n2 ss -Htula sport = :7400 | has 7400; }
rival()
{
	on n2 pkill -KILL -x socat || :
	on n2 socat -u "$1" /dev/null &
	wait_for "a program on n2 has the port" 10 port_is_bound
}
before_taken-port() { rival TCP4-LISTEN:7400,bind=127.0.0.2; }
remedy_taken-port() { on n2 pkill -KILL -x socat; }
before_taken-udp-port() { rival UDP4-RECV:7400,bind=127.0.0.2; }
remedy_taken-udp-port() { remedy_taken-port; }
before_other-address() { before_taken-port; }
before_many-watches() { lower_sysctl fs/inotify/max_user_watches 10; }
remedy_many-watches() { on n2 umount /proc/sys/fs/inotify/max_user_watches; }
before_missing-sysfs() { only_on_n1; }
remedy_missing-sysfs() { add_interface n2; }
before_bound-interface() { only_on_n1; }
remedy_bound-interface() { add_interface n2; }
before_watched-missing() { on n1 touch /run/watched; }
remedy_watched-missing() { on n2 touch /run/watched; }
before_deleted-link() { on n1 sh -c 'mkdir /run/links; cd /run/links; echo content >first; ln first second'; }
remedy_deleted-link() { on n1 rm /run/links/second; }
before_deleted-directory() { on n1 mkdir /run/only-here; }
before_covered()
{
	on n1 sh -c 'mount --make-shared /run; mkdir /run/covered; touch /run/covered/file'
	on n2 sh -c 'mkdir /run/covered; touch /run/covered/file'
}
after_covered() { on n1 mount -t tmpfs cover /run/covered; }
remedy_covered() { on n1 umount /run/covered; }
before_received-file()
{
	on n1 python3 -c 'import os, socket
server = socket.create_server("/run/sender", family=socket.AF_UNIX)
open("/run/listening", "w")
socket.send_fds(server.accept()[0], [b"x"], [os.open("/etc/passwd", os.O_RDONLY)])' &
	wait_for "the sender listens" 10 on n1 test -e /run/listening
}

# ---- Running a case

hook() { if declare -F "$1_$name" >/dev/null; then "$1_$name"; fi; }
printed()
{
	on n1 netctl logs "$name" >"$TMP/log" || :
	! has Traceback "$TMP/log" || fail "$name: $(cat "$TMP/log")"
	has -x "$1" "$TMP/log"
}
tell()
{
	on n1 netctl signal "$name" "$1" >/dev/null
	wait_for "$name prints '$2'" 10 printed "$2"
}

# migrates NODE COUNT
migrates()
{
	on n1 netctl migrate "$name" "$1" --dry-run >"$TMP/out" 2>&1 || fail "$name: $(cat "$TMP/out")"
	on n1 netctl migrate "$name" "$1" >"$TMP/out" 2>&1 || fail "$name: only --dry-run agreed: $(tail -n 1 "$TMP/out")"
	tell USR1 "verified $2"
}

# The migration must be refused before the freeze, and not be rolled back.
refused_with()
{
	! on n1 netctl migrate "$name" n2 --dry-run >"$TMP/out" 2>&1 || fail "$name: --dry-run agreed"
	assert_match "$(cat "$TMP/out")" "$1.*: 1 reason" "$name, --dry-run"
	! on n1 netctl migrate "$name" n2 >"$TMP/out" 2>&1 || fail "$name: only --dry-run refused"
	assert_match "$(cat "$TMP/out")" "cannot be migrated: .*$1" "$name"
}

try()
{
	hook before
	on n1 ssi-run --detach --name "$name" python3 /share/obstacles.py "$name" >/dev/null
	wait_for "$name is ready" 10 printed ready
	hook after
	if [ -n "$reason" ]; then
		refused_with "$reason"
		hook remedy
		tell USR2 remedied
	fi
	migrates n2 1
	[ -z "$reason" ] && full || return 0
	migrates n1 2
	migrates n2 3
}

failed=
while read -r -u 3 line; do
	[[ $line =~ ^(\* )?([a-z-]+)( ! (.*))?$ ]] || continue
	name=${BASH_REMATCH[2]} reason=${BASH_REMATCH[4]}
	[ -n "${BASH_REMATCH[1]}${OBSTACLES-}" ] || full || continue
	[[ " ${OBSTACLES:-$name} " = *" $name "* ]] || continue
	step "$name"
	# A background job keeps `set -e` in effect, and its failure does not end the test.
	try 3<&- &
	wait $! || failed+=" $name"
	on n1 netctl signal "$name" KILL >/dev/null 2>&1 || :
done 3<"$TEST_TOP/tests/net/support/obstacles.table"
[ -z "$failed" ] || fail "these cases failed:$failed"
# A retry would hide a disagreement that occurs only at times.
! grep -h 'cannot dump the application' "$NETDIR"/log/n*/netd.log || fail "a dump failed after a successful check"

full || exit 0
step "the socket through which ssi-streams reaches a migrated server is not noted as another server"
on n1 ssi-run --detach --name server socat UNIX-LISTEN:/tmp/server.sock,fork EXEC:cat
wait_for "the server listens" 10 on n1 test -S /tmp/server.sock
on n1 netctl migrate server n2
on n2 ssi-run --detach --name neighbour sleep 1000
on n2 netctl migrate neighbour n1 --dry-run >"$TMP/out"
assert_fails 1 grep /tmp/server.sock "$TMP/out"
