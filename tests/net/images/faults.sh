#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verify that a failed import, and killing either side at each step of a migration, leave no mount, loop device
# or layer. CRIU waits on a gate file, so the migration is at a known step when the fault occurs.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up
for node in n1 n2; do
	gate_criu $node "$IN_MIGRATION"
done
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir
images_begin busybox
no_image() { assert_empty on n1 find /var/lib/netssi-files /var/lib/netssi/layers -type f; }

step "a full disk gives a clear error and leaves nothing"
on n1 mkdir -p /var/lib/netssi/layers /var/lib/netssi-files
for disk in netssi/layers:256k netssi/layers:34m netssi-files:256k; do
	on n1 mount -t tmpfs -o "size=${disk#*:},mode=711" small "/var/lib/${disk%:*}"
	assert_fails 125 on n1 timeout 200 ssi-run --image $IMAGES:busybox true 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "the disk is full; free space"
	no_image
	on n1 umount "/var/lib/${disk%:*}"
done

step "an interrupted import leaves nothing, and netd removes the remains of a killed one"
on n1 sh -c 'mkdir /run/slow; printf "#!/bin/sh\nexec sleep 1d\n" >/run/slow/mkfs.erofs; chmod +x /run/slow/mkfs.erofs'
for signal in TERM KILL; do
	on n1 sh -c "PATH=/run/slow:\$PATH exec ssi-run --image $IMAGES:busybox true" </dev/null &
	wait_for "the last step" 20 on n1 pgrep -f '^sleep 1d'
	on n1 pkill -$signal -x ssi-run
	wait $! && fail "the import succeeded"
	[ $signal = TERM ] || restart_netd n1
	wait_for "nothing is left" 20 nothing_left n1
	no_image
done

at() { get n3 apps '.[0] | select(.state == "running") | .node'; }
settled() { same_value n3 moves length 0 && { [ -n "$(at)" ] || is_gone app; }; }
step_is() { wait_get n3 moves '.[0].step' "$1" 20; }
is_restored() { on n2 supervisor-call app hello 2>/dev/null | has '"state": *"restored"'; }
is_sending() { [ "$(on n1 tc -s -j qdisc show dev eth0 root | jq '.[0].bytes')" -gt 200000 ]; }

# Start a migration from n1 to n2, and stop it at a step.
migrate_until()
{
	local gate=n2
	case $1 in
	sending) on n1 tc qdisc add dev eth0 root tbf rate 500kbit burst 16k latency 50ms ;;
	prepared) gate=n1 ;;
	esac
	on $gate touch /run/shut
	on n3 netctl migrate app n2 &
	if [ "$1" = sending ]; then
		wait_for "a part of the image is sent" 20 is_sending
		return
	fi
	step_is "${1/flipped/image-complete}"
	wait_for "CRIU at its gate" 20 on $gate pgrep -f 'criu.* swrk'
	[ "$1" = flipped ] || return 0
	# The partition delays the switchover until the supervisor can no longer resume the copy.
	cluster cut n2
	on n2 rm /run/shut
	wait_for "the restored copy" 20 is_restored
	on n2 pkill -STOP -x ssi-run
	cluster heal n2
	step_is flipped
}

let_continue()
{
	on n1 sh -c 'rm -f /run/shut; tc qdisc del dev eth0 root 2>/dev/null || :'
	on n2 sh -c 'rm -f /run/shut; pkill -CONT -x ssi-run || :'
}

try()
{
	local step=$1 victim=$2 node=$3
	step "$step: kill $victim on $node"
	on n1 ssi-run --detach --name app --image $IMAGES:busybox sh -c 'echo kept >/file; echo ready; exec sleep 1d'
	wait_for "the start" 10 logged app ready
	migrate_until "$step"
	case $victim in
	netd) cluster netd "$node" kill ;;
	criu) on "$node" pkill -KILL -f 'criu.* swrk' ;;
	supervisor) on "$node" pkill -KILL -x ssi-run ;;
	esac
	let_continue
	[ "$victim" != netd ] || cluster netd "$node" start
	wait $! || :
	wait_get n3 nodes '[.[] | select(.state == "up")] | length' 3 40
	wait_for "the migration ends" 40 settled
	if [ "$step $victim $node" != "prepared supervisor n1" ]; then
		wait_for "the application has its layer" 10 inside app grep -q kept /file
		wait_for "the other node is clean" 20 nothing_left "$([ "$(at)" = n1 ] && echo n2 || echo n1)"
		stop app
	fi
	wait_for "the exit" 20 is_gone app
	wait_for "nothing is left" 20 nothing_left n1 n2
	wait_get "$node" vips 'all(.state == "up")' true 20
}

for node in n1 n2; do
	try sending netd $node
	assert_empty on n2 find /var/lib/netssi-files -type f -size +0
done
try prepared criu n1
try image-complete criu n2
for step in prepared image-complete flipped; do
	for node in n1 n2; do
		try $step supervisor $node
		try $step netd $node
	done
done
