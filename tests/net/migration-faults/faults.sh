#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Inject faults during a migration. Verify that the server then runs on exactly one node, keeps its
# connections and leaves nothing behind. CRIU on the target waits for a gate file, so that each fault occurs
# when the image is complete but the copy is not yet running.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

exposed() { wait_get "$1" vips '.[0].nodes[] | select(.node == "'"$1"'") | .state' up; }

# criu_is NODE CMD: replace CRIU on NODE with a script that runs CMD.
criu_is()
{
	on "$1" sh -c 'printf "%s\n" "#!/bin/sh" "$1" >/etc/netssi/criu && chmod +x /etc/netssi/criu &&
		echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' sh "$2"
	restart_netd "$1"
}
gate='while [ ! -e /run/gate ]; do sleep 0.05; done; exec /opt/criu-testing/criu "$@"'

count() { sed -n 's/^\([0-9]*\),.*/\1/p' "$TMP/count" | tail -n 1; }
counts_past() { [ "$(count)" -gt "$1" ]; }
makes_progress() { wait_for "the client makes progress" 20 counts_past "$(($(count) + 20))"; }
copies()
{
	local node sum=0 n
	for node in "$@"; do
		n=$(on "$node" pgrep -c -x redis-server) || :
		sum=$((sum + n))
	done
	echo $sum
}
one_copy_on()
{
	local at=$1
	shift
	for node in "$@"; do
		wait_get "$node" "ports :6379" '.[0] | "\(.node) \(.state)"' "$at owned"
		wait_get "$node" apps '.[0] | "\(.node) \(.state)"' "$at running"
		wait_get "$node" moves length 0
	done
	assert_eq "$(copies "$@")" 1 "copies in all"
	assert_eq "$(copies "$at")" 1 "copies on $at"
	for node in "$@"; do
		no_images() { [ "$(on "$node" sh -c 'ls /run/netssi/images 2>/dev/null | wc -l')" = 0 ]; }
		wait_for "no images on $node" 5 no_images
	done
}
# Start a migration to node $1 in the background, with its output in $TMP/move.
move() { on n2 netctl migrate redis-server "$1" >"$TMP/move" 2>&1 & }
image_complete() { same_value n2 moves '.[0].step' image-complete; }

redis n1
wait_for "an answer" 5 answers
count_begin -i 2

step "the restore fails on the target"
criu_is n3 'exit 1'
if on n2 netctl migrate redis-server n3 2>"$TMP/err"; then fail "the migration unexpectedly succeeded"; fi
grep -q 'still running on the source node' "$TMP/err"
makes_progress
one_copy_on n1 n1 n2 n3
on n3 test ! -e /run/netssi/log/redis-server.log || fail "n3 has a log of an application that never ran there"

if full; then
	step "a host program on the target already uses the port"
	criu_is n3 'exec /opt/criu-testing/criu "$@"'
	taken()
	{
		on n3 python3 -c "import socket, time
s = socket.create_server(('', 6379), reuse_port=$1)
time.sleep(1000)" &
		has_port() { on n3 ss -Htln sport = :6379 | has 6379; }
		wait_for "the host program listens" 5 has_port
	}
	taken False
	assert_fails 1 on n2 netctl migrate redis-server n3 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" '6379/tcp: n3: another program has this port'
	on n3 pkill -f time.sleep.1000
	makes_progress
	one_copy_on n1 n1 n2 n3

	step "a host program with SO_REUSEPORT on the target receives no VIP traffic"
	taken True
	on n2 netctl migrate redis-server n3
	for ((i = 0; i < 20; i++)); do answers || fail "no answer to client $i"; done
	on n3 pkill -f time.sleep.1000
	on n2 netctl migrate redis-server n1
	one_copy_on n1 n1 n2 n3

	step "the restore hangs: all nodes report the freeze, and pause_ms ends it"
	criu_is n3 "$gate"
	on n1 netctl set pause_ms 10000
	move n3
	stands() { get "$1" status '.[0].pauses[] | "\(.app) \(.node) \(.until)"' | has "redis-server n1 n3 has $2"; }
	wait_for "n1 reports the freeze" 20 stands n1 'restored the application'
	wait_for "n2 reports the freeze" 20 stands n2 'received the application'
	assert_fails 1 wait $!
	assert_match "$(cat "$TMP/move")" 'still running on the source node: frozen for [0-9]+ s without progress, waiting until n3 has restored the application'
	makes_progress
	one_copy_on n1 n1 n2 n3
	on n1 netctl set pause_ms 30000
fi

step "the target node fails during the restore"
criu_is n3 "$gate"
move n3
wait_for "the image is complete" 20 image_complete
cluster kill n3
makes_progress
one_copy_on n1 n1 n2
wait_get n2 nodes '.[] | select(.node == "n3") | .state' dead 20
cluster start n3
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 20
exposed n3

full || { count_end; exit 0; }
step "netd is killed on the source during the restore"
long_lease # netd must be back before the lease expires
wait_get n1 nodes 'all(.lease_left_ms > 5000)' true
move n3
wait_for "the image is complete" 20 image_complete
cluster netd n1 kill
on n3 touch /run/gate
cluster netd n1 start
makes_progress
at=$(get n2 apps '.[0].node')
one_copy_on "$at" n1 n2 n3

step "netd is killed on the target during the restore"
exposed n1
[ "$at" = n1 ] || on n2 netctl migrate redis-server n1
on n3 rm -f /run/gate
move n3
wait_for "the image is complete" 20 image_complete
cluster netd n3 kill
on n3 touch /run/gate
cluster netd n3 start
makes_progress
at=$(get n2 apps '.[0].node')
one_copy_on "$at" n1 n2 n3

step "the source node fails after the image is complete, and the target continues"
on n2 netctl set lease_ms 2000
exposed n3
[ "$at" = n1 ] || on n2 netctl migrate redis-server n1
on n3 rm -f /run/gate
move n3
wait_for "the image is complete" 20 image_complete
cluster kill n1
died() { same_value n2 nodes '.[] | select(.node == "n1") | .state' dead; }
wait_for "n1 is declared dead" 20 died
on n3 touch /run/gate
makes_progress
one_copy_on n3 n2 n3

step "the client saw only pauses"
count_end
