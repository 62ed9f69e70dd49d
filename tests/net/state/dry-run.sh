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
cp "$TEST_TOP"/tests/net/support/state/{obstacles,aio}.py "$NETDIR/share/"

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
before_memfd-noexec() { on n2 sysctl -qw vm.memfd_noexec=1; }
remedy_memfd-noexec() { on n2 sysctl -qw vm.memfd_noexec=0; }
before_watched-dangling() { on n1 ln -s nowhere /run/dangling; }
remedy_watched-dangling() { on n2 ln -s nowhere /run/dangling; }
before_watched-fifo() { on n1 mkfifo /run/watched-fifo; }
remedy_watched-fifo() { on n2 mkfifo /run/watched-fifo; }
# Each new tmpfs numbers its inodes from the start.
before_twin-fifos()
{
	local node side
	for node in n1 n2; do
		for side in "/run/$name/"{a,b}; do on $node sh -c "mkdir -p $side && mount -t tmpfs twin $side && mkfifo $side/fifo"; done
		assert_eq "$(on $node stat -c %i "/run/$name/a/fifo")" "$(on $node stat -c %i "/run/$name/b/fifo")" "the inode numbers"
	done
}
before_twin-outside()
{
	before_twin-fifos
	on n1 sh -c 'exec 3<>/run/twin-outside/b/fifo; touch /run/twin-outside/open; exec sleep 1000' &
	wait_for "another program has the pipe open" 10 on n1 test -e /run/twin-outside/open
}
before_marked-missing() { on n1 touch /run/marked; }
remedy_marked-missing() { on n2 touch /run/marked; }
before_many-instances() { lower_sysctl fs/inotify/max_user_instances 10; }
remedy_many-instances() { on n2 umount /proc/sys/fs/inotify/max_user_instances; }
before_many-entries() { lower_sysctl fs/epoll/max_user_watches 10; }
remedy_many-entries() { on n2 umount /proc/sys/fs/epoll/max_user_watches; }
before_mapped-link() { on n1 sh -c 'mkdir /run/mapped; cd /run/mapped; echo content >first; ln first second'; }
remedy_mapped-link() { on n1 rm /run/mapped/second; }
before_other-mode()
{
	on n1 sh -c 'mkdir -m 755 /run/modes; install -m 644 /etc/passwd /run/modes/file'
	on n2 sh -c 'mkdir -m 750 /run/modes; install -m 664 /etc/passwd /run/modes/file'
}
before_missing-root() { on n1 mkdir /run/jail; }
remedy_missing-root() { on n2 mkdir /run/jail; }
before_missing-device() { on n1 mknod /run/null c 1 3; }
remedy_missing-device() { on n2 mknod /run/null c 1 3; }
before_missing-binary-name() { on n1 touch $'/srv/\xfe'; }
remedy_missing-binary-name() { on n2 touch $'/srv/\xfe'; }
mount_on_n2() { on n2 sh -c "mkdir -p /share/mount && echo x >/share/mount/code && mount -o bind,$1 /share/mount /share/mount"; }
before_read-only-target() { mount_on_n2 ro; }
remedy_read-only-target() { on n2 umount /share/mount; }
before_noexec-target() { mount_on_n2 noexec; }
remedy_noexec-target() { on n2 umount /share/mount; }

before_closed-taken-port() { before_taken-port; }
before_taken-bound-port() { before_taken-port; }
remedy_taken-bound-port() { remedy_taken-port; }
before_taken-shared-port() { before_taken-port; }
remedy_taken-shared-port() { remedy_taken-port; }
before_taken-shared-udp-port() { before_taken-udp-port; }
remedy_taken-shared-udp-port() { remedy_taken-port; }
# call_from_client ADDRESS PORT COUNT [reset]: keep connections open, or reset the first one when all are established.
call_from_client()
{
	on client python3 -c 'import socket, struct, sys, time
def connect():
    while True:
        try:
            return socket.create_connection((sys.argv[1], sys.argv[2]), 1)
        except OSError:
            time.sleep(0.05)
all = [connect() for _ in range(int(sys.argv[3]))]
if sys.argv[4:]:
    all[0].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    all[0].close()
time.sleep(1000)' "$@" &
}
client_listens() { on client ss -Htl sport = :7303 | has 7303; }
serve_on_client()
{
	client_listens || on client socat -u TCP6-LISTEN:7303,fork /dev/null &
	wait_for "the client's server listens" 10 client_listens
}
before_closed-clients()
{
	serve_on_client
	call_from_client $VIP 7301 40 reset
}
before_raw-sockets() { accept=(--accept pending-input); } # they receive the cluster's own packets
before_deleted-vip()
{
	accept=(--accept pending-input) # the aborted connections have an error pending
	on n1 netctl vip add 10.77.0.101/24
	on n1 netctl vip add fd77::101/64
	serve_on_client
	call_from_client 10.77.0.101 7302 1
	call_from_client fd77::101 7302 1
}
after_deleted-vip()
{
	on n1 netctl vip del 10.77.0.101
	on n1 netctl vip del fd77::101
}
route_only_on_n1()
{
	serve_on_client
	on client ip address replace 10.78.0.250/32 dev eth0
	on n1 ip route replace 10.78.0.250 dev eth0
	on n2 ip route replace unreachable 10.78.0.250
}
before_udp-no-route() { route_only_on_n1; }
remedy_udp-no-route() { on n2 ip route replace 10.78.0.250 dev eth0; }
before_tcp-no-route() { route_only_on_n1; }
remedy_tcp-no-route() { remedy_udp-no-route; }
before_link-local()
{
	serve_on_client
	on client ip address replace fe80::250/64 dev eth0 nodad
	on n1 ip address replace fe80::1/64 dev eth0 nodad
}
before_fast-open() { serve_on_client; }
before_no-loopback() { on n2 ip address del ::1/128 dev lo; }
remedy_no-loopback() { on n2 ip address add ::1/128 dev lo; }
before_ping-socket()
{
	on n1 sysctl -qw net.ipv4.ping_group_range='0 0'
	on n2 sysctl -qw net.ipv4.ping_group_range='1 0'
}
remedy_ping-socket() { on n2 sysctl -qw net.ipv4.ping_group_range='0 0'; }
before_bound-connection() { only_on_n1 && on n1 ip link set lab0 up; }
remedy_bound-connection() { add_interface n2 && on n2 ip link set lab0 up; }
before_packet-interface() { only_on_n1; }
before_deleted-interface() { only_on_n1; }
after_deleted-interface() { on n1 ip link del lab0; }
before_many-datagrams()
{
	on n1 sysctl -qw net.unix.max_dgram_qlen=512
	on n2 sysctl -qw net.unix.max_dgram_qlen=10
}
remedy_many-datagrams() { on n2 sysctl -qw net.unix.max_dgram_qlen=512; }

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
	local accept=()
	hook before
	on n1 ssi-run --detach --name "$name" "${accept[@]}" python3 /share/obstacles.py "$name" >/dev/null || printed ready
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
done 3<"$TEST_TOP/tests/net/support/state/obstacles.table"
[ -z "$failed" ] || fail "these cases failed:$failed"
# A retry would hide a disagreement that occurs only at times.
! grep -h 'cannot dump the application' "$NETDIR"/log/n*/netd.log || fail "a dump failed after a successful check"

full || exit 0
step "a program that has unmounted a file system of the node is refused"
for name in dev run; do
	on n1 ssi-run --detach --name $name sh -c "umount -l /$name && echo ready && exec sleep 1000" >/dev/null
	wait_for "/$name is unmounted" 10 printed ready
	assert_fails 1 on n1 netctl migrate $name n2 --dry-run >"$TMP/out"
	assert_match "$(cat "$TMP/out")" "/$name: the program has unmounted" "the refusal"
done

step "closed connections keep their addresses in a checkpoint"
name=closed-loopback
on n1 ssi-run --detach --name $name python3 /share/obstacles.py $name >/dev/null
wait_for "$name is ready" 10 printed ready
on n1 netctl checkpoint $name /share/closed
wait_get n1 apps "map(select(.name == \"$name\")) | length" 0
on n2 netctl restore /share/closed
tell USR1 "verified 1"

step "the socket through which ssi-streams reaches a migrated server is not noted as another server"
on n1 ssi-run --detach --name server socat UNIX-LISTEN:/tmp/server.sock,fork EXEC:cat
wait_for "the server listens" 10 on n1 test -S /tmp/server.sock
on n1 netctl migrate server n2
on n2 ssi-run --detach --name neighbour sleep 1000
on n2 netctl migrate neighbour n1 --dry-run >"$TMP/out"
assert_fails 1 grep /tmp/server.sock "$TMP/out"
