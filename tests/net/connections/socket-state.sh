#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies the socket state that CRIU loses or rejects: pending errors, UNIX accept queues, the senders of
# UNIX messages, renamed and chrooted socket files, and rarely used options. The rest of such state is
# refused.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/socket_states.sh"
cluster_up
cluster_vip
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/socket_states.py" "$NETDIR/share/"
ALL=errors,unread,paths,options

# lists FILE PATTERN...: check that each pattern matches a line of FILE.
lists()
{
	local pattern
	for pattern in "${@:2}"; do
		grep -Eq "$pattern" "$1" || fail "nothing matches '$pattern' in: $(cat "$1")"
	done
}

step "the state survives three migrations"
sockets_start $ALL $VIP
on n1 netctl migrate sockets n2 --dry-run
for node in n2 n1 n2; do
	on n1 netctl migrate sockets $node
done | tee "$TMP/out"
assert_fails 1 grep -E "^note: .*( socket:|lost|cannot restore)" "$TMP/out"
sockets_verify

step "state that cannot be migrated is refused before the freeze"
sockets_start refused
assert_fails 1 on n1 netctl migrate sockets n2 --dry-run >"$TMP/out"
lists "$TMP/out" 'partly written datagram' 'urgent data that' 'waits for accept.. has a large write' \
	'UNIX connection that was reset' 'relative path and renamed' 'message of length 0'
sockets_stop

step "state that a program may be able to do without needs --accept"
on n1 netctl set streams stay # Otherwise unread datagrams keep their senders.
sockets_start reported
on n1 netctl migrate sockets n3 --accept pending-input --accept socket-option --dry-run >"$TMP/out"
lists "$TMP/out" 'IP options' 'hard links' "sender's address" 'unread packets of a raw' 'another PID to its clients' \
	'would get an automatic name'
assert_command 1 '--accept socket-option' n1 netctl migrate sockets n3 --accept pending-input
on n1 netctl migrate sockets n3 --accept pending-input --accept socket-option
sockets_verify

full || exit 0
step "a waiting client that cannot connect again and a reset socket with reused addresses need --accept"
sockets_start nameless,superseded
on n1 netctl migrate sockets n2 --accept connections --dry-run >"$TMP/out"
assert_eq "$(grep -c "its client's PID" "$TMP/out") $(grep -c SO_PEERNAME "$TMP/out")" "3 2"
loses connections sockets n2
sockets_verify

step "a checkpoint leaves the state in place"
sockets_start $ALL $VIP
on n1 netctl checkpoint sockets /share/running --leave-running
sockets_verify

step "the state is restored from a checkpoint"
sockets_start $ALL $VIP
on n1 netctl checkpoint sockets /share/saved
wait_for "the program exits" 20 sockets_gone
on n2 netctl restore /share/saved
sockets_verify

step "with a relay, no waiting connection is both migrated and relayed"
on n1 netctl set streams auto
for node in n2 n3; do
	wait_get $node "set streams" '.[0].value' auto
done
for nodes in n3 'n2 n1'; do
	sockets_start unread,nameless,paths
	for node in $nodes; do
		on n1 netctl migrate sockets "$node" --accept connections
	done
	sockets_verify
done
