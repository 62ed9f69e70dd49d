# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests of volumes. A service has the name of its volume. Queries go to the node $ASK.
# shellcheck disable=SC2016
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
ASK=n1

explain_failure()
{
	local node
	[ "${rc:-0}" != 0 ] || return 0
	tail -n 3 "$TMP"/*
	for node in n1 n2 n3; do
		echo "---- DRBD on $node:"
		timeout 30 "$CLUSTER" exec $node -- sh -c 'netctl volumes; netctl services; cat /proc/drbd; dmesg | tail -n 40
			journalctl -u netd -o short-monotonic | grep volume | tail -n 30' </dev/null
	done
}

volumes_up()
{
	local i
	for ((i = 1; i <= ${NODES:-3}; i++)); do
		on "n$i" modprobe aesni_intel # the guests run no udev, which loads this module for ESP on a real node
	done
	tmpdir
	at_exit explain_failure
	install "$TEST_TOP/tests/vm/volumes/ledger.py" "$VMDIR/share/"
	cluster_form
	on n1 netctl set lease_ms "${1:-10000}"
	expose
}

# Each query takes much CPU time in an emulated guest.
slowly() { "$@" || { sleep 0.5; false; }; }
volume() { get $ASK volumes ".[] | select(.volume == \"$1\") | $2"; }
volume_is() { [ "$(volume "$1" "$2" 2>/dev/null)" = "$3" ]; }
wait_volume() { wait_for "volume $1: $2 = $3" 40 slowly volume_is "$@"; }
wait_healthy() { wait_volume "$1" .state healthy; }
owner() { volume "$1" .owner; }
mirror() { volume "$1" '.copies[1].node'; }
third() { volume "$1" '(["n1", "n2", "n3"] - [.copies[].node])[0]'; }
image() { volume "$1" '.copies[0].path'; }
roles() { wait_healthy "${1:-db}"; owner=$(owner "${1:-db}") mirror=$(mirror "${1:-db}") ASK=$(third "${1:-db}"); }
reports() { get "$ASK" status '.[0].problems[].problem' | has "$1"; }
# logged NODE REGEX: searches the node's netd log since its last boot.
logged() { on "$1" journalctl -u netd -o cat | has -E "$2"; }
power_on() { BOOT=0 cluster start "$1"; }
all_up() { wait_for "all nodes" 40 slowly same_value "$1" nodes 'all(.state == "up" and .serving)' true; }

# refuses REGEX NODE COMMAND...
refuses()
{
	local output
	! output=$(on "${@:2}" 2>&1) || fail "'${*:3}' succeeded: $output"
	assert_match "$output" "$1"
}

add_sqlite() { on $ASK netctl service add "$1" --user nobody --volume "$1:/srv/$1" -- python3 -S /share/ledger.py serve "/srv/$1"; }
sqlite() { on client bash -c 'exec 3<>/dev/tcp/$0/7100; echo "$1" >&3; head -n 1 <&3' $VIP "$1"; }

# client_begin NAME PROTOCOL PORT [TIMEOUT]: the output goes to $TMP/NAME.
client_begin()
{
	: >"$TMP/$1"
	on client python3 -S /share/ledger.py "$2" $VIP "$3" "${PERIOD:-0.5}" "${@:4}" >>"$TMP/$1" </dev/null &
	client_continues "$1"
}
clients_end() { on client pkill -x python3; }
commits() { grep -c '^ok' "$TMP/$1" || :; }
commits_exceed() { [ "$(commits "$1")" -gt "$2" ]; }
client_continues()
{
	wait_for "commits of $1" 40 slowly commits_exceed "$1" $(($(commits "$1") + 1))
	! grep LOST "$TMP/$1" || fail "$1 has lost acknowledged commits"
}
client_undisturbed()
{
	client_continues "$1"
	! grep error "$TMP/$1" || fail "the client of $1 has seen an error"
}

# Stops the service, and verifies that both copies are equal and clean.
verify_copies()
{
	local sum='dd if=$0 bs=4M iflag=direct,count_bytes count=$1 status=none | cksum' arguments
	on $ASK netctl service stop "$1"
	wait_healthy "$1"
	wait_for "the unmount" 10 on "$(owner "$1")" test ! -e "/sys/fs/ext4/drbd$(volume "$1" .port)"
	arguments=("$(image "$1")" "$(volume "$1" .bytes)")
	assert on "$(owner "$1")" e2fsck -fn "/dev/drbd$(volume "$1" .port)"
	assert_eq "$(on "$(mirror "$1")" sh -c "$sum" "${arguments[@]}")" "$(on "$(owner "$1")" sh -c "$sum" "${arguments[@]}")" "the mirror's checksum"
}

# flushes_begin NODE keeps a flush in progress on the volume db, and flushes_end NODE fails if one has never ended.
flushes_begin()
{
	on "$1" sh -c 'python3 -Sc "$0" /proc/$(pgrep -x python3)/root/srv/db/db' 'import os, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
if os.fork(): sys.exit()
os.closerange(0, 3)
os.setsid()
while not os.path.exists("/run/flushed"): os.fdatasync(fd)
os.remove("/run/flushed")'
}
flushes_end() { on "$1" touch /run/flushed; wait_for "the last flush" 10 on "$1" test ! -e /run/flushed; }

# ext4 fails every write to an immutable file, even through an open descriptor.
break_disk() { on "$1" sh -c 'chattr +i /var/lib/netssi-volumes/*/data'; }
repair_disk() { on "$1" sh -c 'chattr -i /var/lib/netssi-volumes/*/data'; }

# await_file NODE FILE [TEXT]: polls inside the guest until the file exists and has the text, for at most 30 s.
await_file()
{
	on "$1" nice -n -20 bash -c 'exec 3<> <(:)
		until [[ -e $0 && (-z $1 || $(<"$0") =~ $1) ]]; do ((SECONDS < 30)) || exit 1; read -rt 0.03 <&3; done; :' "$2" "${3-}"
}

# A frozen file system completes no write, and reports no error. This one also has the cluster's log.
hang_disk() { on "$1" fsfreeze -f /var/lib/netssi-volumes; }
thaw_disk() { on "$1" fsfreeze -u /var/lib/netssi-volumes; }

# These save the disk of a running guest, and put it back after a power cut.
snapshot_disk() { cluster stop "$1"; cp --sparse=always "$VMDIR/$1/disk" "$VMDIR/$1.snapshot"; cluster cont "$1"; }
restore_disk() { mv "$VMDIR/$1.snapshot" "$VMDIR/$1/disk"; }

# large_disk NODE: mounts a sparse file system of 200 GB for the images. Call it again after a power cut.
large_disk()
{
	on "$1" sh -ec '[ -e $0 ] || { truncate -s 200G $0; mkfs.ext4 -q -T largefile4 -J size=16 -E nodiscard,assume_storage_prezeroed=1 $0; }
		mount "$(losetup -f --show --direct-io=on $0)" /var/lib/netssi-volumes' /etc/netssi/large
}

# reported_within MILLISECONDS: fails if a `status` that began later than that still has no problem.
reported_within()
{
	local limit=$(($(now_ms) + $1)) began
	while began=$(now_ms) && [ "$(get "$ASK" status '.[0].problems | length')" = 0 ]; do
		[ "$began" -le $limit ] || fail "the cluster is still healthy $1 ms after the fault"
		sleep 0.5
	done
}
