# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
# shellcheck disable=SC2016 # expanded on the nodes
# Helpers for the tests of the stream of data directories, on top of data.sh. They migrate from n1 to n2.

# A pre-dump passes the gate, so on the source the gate holds a migration between pre-copy and the freeze. Call this before
# the cluster is formed.
data_stream_begin()
{
	local node
	for node in n1 n2; do
		on $node sh -c 'cat >/var/tmp/changes.py' <"$TEST_TOP/tests/net/support/services/data_changes.py"
		on $node sh -c 'cat >/var/tmp/aio.py' <"$TEST_TOP/tests/net/support/state/aio.py"
		# shellcheck disable=SC2016
		gate_criu $node '[ "$2" = swrk ] && (for round in /run/netssi/images/*/[0-9]*/; do
			[ ! -d "$round" ] || [ -e "$round/inventory.img" ] || exit 1; done)'
	done
}

# provide PLACE: /mnt/TYPE gets a file system of that type on both nodes.
provide()
{
	local node
	for node in n1 n2; do
		on $node sh -ec 'mkdir -p $0; ! mountpoint -q $0 || exit 0
			case $0 in
			*/tmpfs) mount -t tmpfs -o size=200M none $0 ;;
			*/ramfs) mount -t ramfs none $0 ;;
			*/ext4) truncate -s 400M /var/tmp/disk-ext4; mkfs.ext4 -q -b 4096 /var/tmp/disk-ext4; mount -o loop /var/tmp/disk-ext4 $0 ;;
			*/xfs | */btrfs) truncate -s 600M /var/tmp/disk-${0##*/}; mkfs.${0##*/} -q /var/tmp/disk-${0##*/}; mount -o loop /var/tmp/disk-${0##*/} $0 ;;
			esac' "$1"
	done
}

apps=0
printed() { on n1 netctl logs "$app" | has "$1"; }
# worker NODE: print the PID of the node's end of the stream.
worker() { on "$1" pgrep -n -x ssi-data; }
read_by_sender() { on n1 sed -n 's/^rchar: //p' "/proc/$(worker n1)/io"; }
# result JQ-CONDITION: the result of the last migration must meet the condition.
result() { jq -e ".[0] | $1" "$TMP/result" >/dev/null || fail "not $1: $(cat "$TMP/result")"; }

# begin_changing PLACE KIND [OPTION...]: start data_changes.py in a new directory $D, and migrate until the freeze is next.
begin_changing()
{
	app=app$((++apps)) D=$1/$app/data
	provide "$1"
	on n1 netctl set pause_ms 600000 >/dev/null # the changes are made while netd waits for CRIU
	on n1 sh -c "mkdir -p $D; rm -f /run/change /run/at-gate; touch /run/shut"
	on n1 ssi-run --detach --name "$app" --data "$D" python3 /var/tmp/changes.py "$D" "$2"
	wait_for "the program" 60 printed ready
	sleep 1.1 # a walk trusts only the timestamps that are older than a second
	on n1 netctl migrate "$app" n2 -j "${@:3}" >"$TMP/result" 2>&1 &
	move=$!
	wait_for "pre-copy" 120 on n1 test -e /run/at-gate
}

change()
{
	on n1 touch /run/change
	wait_for "the changes" 60 printed changed
	on n1 sh -c "echo written from outside | dd of=$D/foreign conv=notrunc status=none"
}

finish_changing()
{
	on n1 rm /run/shut
	wait $move || fail "$(cat "$TMP/result")"
	on n2 grep -qa 'written from outside' "$D/foreign"
	stop "$app"
}

# migrate_tracked PLACE KIND: the freeze begins only when the sender has followed the last change. Sets $followed to the
# bytes that the sender has read for the changes.
migrate_tracked()
{
	begin_changing "$@"
	followed=$(read_by_sender)
	change
	for mark in 1 2; do # the second mark is sent by a pass that began after all changes
		on n1 mkdir "$D/mark$mark"
		wait_for "the sender" 30 on n2 test -e "$D.netssi/copy/mark$mark"
	done
	followed=$(($(read_by_sender) - followed))
	finish_changing
}

migrate_changing()
{
	begin_changing "$@"
	change
	finish_changing
}

# refused_with REGEX: the migration must fail with this message, and leave nothing on the target.
refused_with()
{
	on n1 rm /run/shut
	assert_fails 1 wait $move
	assert_match "$(cat "$TMP/result")" "$1"
	wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n1 running"
	wait_for "the removal of the copy" 20 on n2 sh -c "! ls -d $D* 2>/dev/null"
	stop "$app"
}
