#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Tests the VM infrastructure that the other tests rely on: resumed guests, command execution, networking,
# /share and persistent state.
. "${TEST_TOP:?}/tests/lib.sh"
cluster=$TEST_TOP/tests/vm/cluster

on() { "$cluster" exec "$1" -- "${@:2}" </dev/null; }

step "guests that resume from one saved state have their own identities and the host's time"
for file in /proc/sys/kernel/random/{boot_id,uuid} /proc/sys/kernel/hostname /etc/machine-id /sys/class/net/eth0/address; do
	assert_eq "$(for node in n1 n2 n3 client; do on $node cat $file; done | sort -u | wc -l)" 4 "distinct values of $file"
done
for node in n1 n2 n3; do
	assert_eq "$(on $node systemctl is-active netd)" active
	before=$EPOCHSECONDS now=$(on $node date +%s)
	# The clock lags by the time that the command which has set it took to start.
	assert test "$now" -ge $((before - 10)) -a "$now" -le $((EPOCHSECONDS + 1))
done

step "a cache entry is replaced when a file changes, even if the file keeps its size and modification time"
tmpdir
image() { O=$TMP bash -ec '. "$0/tests/vm/support/cache.sh"; image_of "$O/files"' "$TEST_TOP"; }
mkdir "$TMP/files"
echo one >"$TMP/files/file"
first=$(image)
assert_eq "$(image)" "$first"
echo two >"$TMP/file"
touch -r "$TMP/files/file" "$TMP/file"
cp -p "$TMP/file" "$TMP/files/file"
assert grep -qa two "$(image)"
assert test ! -e "$first"

step "exec passes stdin, stdout, stderr and the exit status"
out=$(on n1 sh -c 'echo out; echo err >&2; exit 7' 2>"/tmp/err.$$") && rc=0 || rc=$?
at_exit "rm -f /tmp/err.$$"
assert_eq "$out/$(cat /tmp/err.$$)/$rc" out/err/7
assert_fails 137 on n1 sh -c 'kill -9 $$'
assert_fails 127 on n1 no-such-program 2>/dev/null
assert_eq "$(head -c 3000000 /dev/zero | tr '\0' '~' | "$cluster" exec client -- md5sum)" \
	"$(head -c 3000000 /dev/zero | tr '\0' '~' | md5sum)" "input of the command"

step "a command is killed when its caller on the host dies"
"$cluster" exec n1 -- bash -c 'exec -a forgotten sleep 1000' </dev/null &
running() { on n1 pgrep -f ^forgotten >/dev/null; }
wait_for "the command runs" 5 running
kill -KILL $!
command_has_ended() { ! on n1 pgrep -f ^forgotten >/dev/null; }
wait_for "the command is gone" 5 command_has_ended

step "a command is not affected by the hangup of the previous caller"
for ((i = 0; i < 300; i++)); do
	assert timeout 100 vmexec run "$VMDIR/client" 30 true </dev/null
done

step "concurrent commands"
for i in 1 2 3 4 5 6 7 8 9 10 11 12; do
	on n1 sh -c "echo $i" &
done | sort -n | tr '\n' ' ' >"/tmp/out.$$"
at_exit "rm -f /tmp/out.$$"
assert_eq "$(cat /tmp/out.$$)" "1 2 3 4 5 6 7 8 9 10 11 12 "

step "the nodes are reachable by name"
for host in n1 n2 n3; do
	# Retry, because the switch drops frames for a guest that is too slow.
	wait_for "the client reaches $host" 10 on client ping -q -c 1 -W 5 $host
	wait_for "the client reaches $host by IPv4" 10 on client ping -q -4 -c 1 -W 5 $host
done

step "disconnect a node without loss of carrier, then reconnect it"
at_exit "'$cluster' heal n3"
"$cluster" cut n3
assert_fails 1 on n1 ping -q -c 1 -W 1 n3
assert_eq "$(on n3 cat /sys/class/net/eth0/carrier)" 1 "carrier of a silent cut"
"$cluster" heal n3
"$cluster" cut n3 n1
assert_fails 1 on n1 ping -q -c 1 -W 1 n3
wait_for "n2 reaches n3" 10 on n2 ping -q -c 1 -W 1 n3
"$cluster" heal n3 n1
wait_for "n1 reaches n3 again" 10 on n1 ping -q -c 1 -W 1 n3

step "all guests see the same /share"
on n1 sh -c 'echo from-n1 >/share/guests'
assert_eq "$(on client cat /share/guests)" from-n1
on client rm /share/guests

step "node state survives a power cut"
on n3 sh -c 'echo kept >/var/lib/netssi/.guests; sync'
"$cluster" kill n3
assert_fails 1 "$cluster" exec n3 -- true
"$cluster" start n3
assert_eq "$(on n3 cat /var/lib/netssi/.guests)" kept
on n3 rm /var/lib/netssi/.guests
