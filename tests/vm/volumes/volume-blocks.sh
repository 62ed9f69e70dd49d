#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# nodes: 2
# parts
# Blocks change silently or become unreadable on either copy. The last intact version is never destroyed, and a lasting
# fault ends in a report. In the part "random", SEED selects the faults, and FAULTS their number.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts changed sectors loops random
DISK=/dev/sda FAULT=/sys/module/scsi_debug/parameters FREE_BLOCK=8100
owner=n1 mirror=n2

# change NODE BLOCK [COUNT]
change() { on "$1" dd if=/dev/urandom of=$DISK bs=$((${3:-1} * 4))k seek=$(($2 * 4096)) count=1 iflag=fullblock oflag=direct,seek_bytes status=none; }
checksum() { on "$1" dd if=$DISK bs=4k skip="$2" count=1 iflag=direct status=none | cksum; }
spoil() { on "$1" sh -c "cd $FAULT; echo $(($2 * 8)) >medium_error_start; echo 8 >medium_error_count; echo 2 >/sys/bus/pseudo/drivers/scsi_debug/opts"; }
cure() { on "$1" sh -c 'echo 0 >/sys/bus/pseudo/drivers/scsi_debug/opts'; }
is_intact() { assert_eq "$(checksum n1 "$block") $(checksum n2 "$block")" "$intact $intact" "the file's block"; }
detachments() { on "$1" dmesg | grep -c 'disk( Failed -> Diskless )' || :; }
stop() { on n1 netctl service stop db >/dev/null; wait_for "the unmount" 10 on $owner test ! -e /sys/fs/ext4/drbd29000; }
start() { on n1 netctl service start db >/dev/null; }
enter() { on $owner netctl enter db -- "$@"; }
swap_roles() { read -r owner mirror <<<"$mirror $owner"; }

begin()
{
	local node
	for node in n1 n2; do
		on $node sh -ec "ip addr add 10.78.0.${node#n}/24 dev eth0; echo 'bulk_address = 10.78.0.${node#n}' >>/etc/netssi/netd.conf
			echo 'metrics = 127.0.0.1:9478' >>/etc/netssi/netd.conf
			systemctl restart netd; modprobe sd_mod; modprobe scsi_debug dev_size_mb=32 delay=0"
		await_file $node $DISK
		on $node sh -ec 'mount -t debugfs debugfs /sys/kernel/debug; echo write through >/sys/block/sda/queue/write_cache'
	done
	NODES=2 volumes_up 12000
	on n2 sh -c 'echo write back >/sys/block/sda/queue/write_cache'
	refuses 'device on n2 has a volatile write cache.*--accept volatile-cache' n1 netctl volume create db --size 32M --nodes n1:$DISK,n2:$DISK
	on n2 sh -c 'echo write through >/sys/block/sda/queue/write_cache'
	on n1 netctl volume create db --size 32M --nodes n1:$DISK,n2:$DISK
	# The writes must not count as differences.
	on n1 netctl service add db --volume db:/srv/db -- python3 -Sc 'import os, time
fd = os.open("/srv/db/busy", os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
while os.pwrite(fd, os.urandom(8192), 0): time.sleep(0.2)'
	enter dd if=/dev/urandom of=/srv/db/résumé bs=4k count=1 conv=fsync status=none
	block=$(on n1 debugfs -c -R 'bmap data/résumé 0' /dev/drbd29000 2>/dev/null)
	intact=$(checksum n1 "$block")
}

changed()
{
	local damaged
	step "a dry run names the file, and overwrites nothing"
	change n1 "$block"
	damaged=$(checksum n1 "$block")
	refuses '4 KiB differ.*affected: résumé' n2 netctl volume verify db --dry-run
	assert_eq "$(checksum n2 "$block")" "$intact"

	step "a scheduled verification saves both versions, and reports them until one is chosen"
	on n1 netctl set volume_verify_ms 5s
	wait_volume db .saved_bytes 4096
	on n1 netctl set volume_verify_ms 0
	wait_volume db '"\(.state) \(.verification.percent)"' 'healthy null'
	assert_eq "$(checksum n2 "$block")" "$damaged"
	assert reports '4 KiB differed.*that of n1 is in use; affected: résumé'
	on n2 curl -s http://127.0.0.1:9478/metrics | has -x 'netssi_volume_suspect_bytes{volume="db"} 4096'
	refuses 'is in use' n2 netctl volume resolve db n2
	on n2 netctl volume resolve db n1
	assert volume_is db .suspect_bytes 0

	step "the choice can be revised"
	stop
	assert_eq "$(on n2 netctl volume resolve db n2 -j | jq '.[0].restored_bytes')" 4096
	is_intact

	step "nothing is overwritten while a full disk cannot take the versions"
	on n1 sh -c 'dir=$(echo /var/lib/netssi-volumes/db.*); ln -s /dev/full $dir/differences.1'
	change n1 "$block"
	refuses 'cannot be saved' n1 netctl volume verify db
	assert_eq "$(checksum n2 "$block")" "$intact"
	on n1 sh -c 'rm /var/lib/netssi-volumes/db.*/differences.1; netctl volume verify db && netctl volume resolve db n2'
	is_intact

	step "nothing is overwritten beyond the bound, until a copy is chosen"
	change n1 "$block"
	change n1 3500 4200
	refuses 'were not overwritten.*résumé' n1 netctl volume verify db
	assert volume_is db '"\(.state) \(.undecided) \(.current)"' 'degraded true 1'
	refuses '--yes' n1 netctl volume resolve db n2
	on n1 netctl volume resolve db n2 --yes
	wait_volume db '"\(.state) \(.owner) \(.suspect_bytes)"' 'healthy n2 0'
	is_intact
	swap_roles
	start
}

sectors()
{
	local before
	step "a bad sector of the owner is reported, and detaches nothing"
	before=$(detachments $owner)
	spoil $owner "$block"
	refuses '4 KiB are unreadable; affected: résumé' n1 netctl volume verify db
	assert reports "unreadable on $owner"
	assert_eq "$(detachments $owner) $(get n1 services '.[0].restarts')" "$before 0"

	step "the service fails over when it reads that sector, and the former owner is rewritten"
	change $owner "$block"
	enter dd if=/srv/db/résumé of=/dev/null bs=4k iflag=direct status=none || :
	swap_roles
	wait_volume db '"\(.state) \(.owner) \(.app)"' "healthy $owner db"
	assert_eq "$(detachments $mirror)" $((before + 1))
	cure $mirror
	is_intact

	step "a copy that keeps failing is left out after three detachments, until the operator asks for a retry"
	on $mirror sh -c 'echo 2 1 0x2a 0 0 0x2 0x3 0xc 0 >$(echo /sys/kernel/debug/scsi_debug/*:*:*:*)/error'
	wait_volume db '.problem | test("no further attempt")' true
	assert_eq "$(detachments $mirror)" $((before + 3))
	on $mirror sh -c 'echo - 2 0x2a >$(echo /sys/kernel/debug/scsi_debug/*:*:*:*)/error'
	on n1 netctl volume retry db
	wait_volume db '"\(.state) \(.suspect_bytes)"' 'healthy 0'
}

loops()
{
	local device
	step "replication leaves a bulk network that drops large packets"
	on $owner ss -Htn | has '10\.78\.0.*:29000'
	on $mirror nft 'add table ip switch; add chain ip switch in { type filter hook prerouting priority -400; }
		add rule ip switch in ip daddr 10.78.0.0/24 meta length > 1200 drop'
	wait_for "the other network" 40 slowly on $owner sh -c 'ss -Htn state established | grep -q "10\.77\.0.*:29000"'
	wait_healthy db
	assert_eq "$(on $owner journalctl -u netd -o cat | grep -c 'trying the other network')" 1

	step "disks with different sector sizes are refused"
	device=$(on n2 sh -c 'truncate -s 16M /run/large; losetup -f --show --sector-size 4096 /run/large')
	refuses 'sectors of 4096 bytes.*sectors of 512' n1 netctl volume create other --size 16M --nodes "n1,n2:$device"

	step "an error of ext4 is repaired after the clock was set back"
	on $owner sh -c 'date -s "-1 hour"; echo test >/sys/fs/ext4/drbd29000/trigger_fs_error'
	wait_volume db '"\(.state) \(.fsck != null) \(.app)"' 'healthy true db'
}

# changed_block NODE BLOCK
changed_block()
{
	change "$1" "$2"
	assert_eq "$(on n1 netctl volume verify db -j | jq '.[0].saved_bytes')" 4096
	[ "$1" = $mirror ] || stop
	on n1 netctl volume resolve db "n$((3 - ${1#n}))"
	[ "$1" = $mirror ] || start
}

# Only a rewrite brings back the content of the mirror's block.
unreadable_block()
{
	[ "$1" = $owner ] || change "$1" "$2"
	spoil "$1" "$2"
	refuses '4 KiB are unreadable' n1 netctl volume verify db
	cure "$1"
}

random()
{
	local kinds=(changed_block unreadable_block) before i kind node at good
	RANDOM=${SEED:-1}
	before="$(detachments n1) $(detachments n2)"
	for ((i = 1; i <= ${FAULTS:-$(by_size 2 12 50)}; i++)); do
		kind=${kinds[RANDOM % 2]} node=n$((RANDOM % 2 + 1)) at=$((RANDOM % 3 ? block : FREE_BLOCK + RANDOM % 90))
		step "$i at $SECONDS s: $kind $at on $node"
		good=$(checksum $node $at)
		$kind $node $at
		assert_eq "$(checksum n1 $at) $(checksum n2 $at)" "$good $good"
	done
	assert_eq "$(detachments n1) $(detachments n2)" "$before"
}

begin
for part in "${PARTS[@]}"; do
	"$part"
done
assert_eq "$(on n1 netctl volume verify db)" "volume db: the copies are equal"
verify_copies db
