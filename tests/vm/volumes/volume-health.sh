#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# parts
# A healthy volume accepts writes, on two protected copies from which its service can run.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts disks protection placement suspension
lease_ms=6000

mount_options() { on "$1" cat "/proc/fs/ext4/drbd$(volume db .port)/options"; }
is_off() { cluster status | has "^$1 off"; }
longest_wait_ms() { awk '/^ok/ && $3 > ms { ms = $3 } END { print ms }' "$TMP/db"; }

begin()
{
	on n1 netctl volume create db --size 32M --nodes n1,n2
	add_sqlite db
	client_begin db sqlite 7100 20
	roles
}

disks()
{
	local device
	begin
	step "images are synchronous, so the file system sends no flushes"
	on "$mirror" lsattr -l "$(image db)" | has Synchronous
	mount_options "$owner" | has -x nobarrier

	step "writes continue without a mirror whose disk hangs"
	hang_disk "$mirror"
	reported_within $((2 * lease_ms))
	client_undisturbed db
	assert [ "$(longest_wait_ms)" -le $((2 * lease_ms)) ]
	thaw_disk "$mirror"

	step "the service fails over from an owner whose disk hangs"
	roles
	hang_disk "$owner"
	reported_within $((2 * lease_ms))
	wait_volume db .owner "$mirror"
	client_continues db
	thaw_disk "$owner"

	step "the file system is checked after an error"
	roles
	on "$owner" sh -c 'echo test >/sys/fs/ext4/drbd29000/trigger_fs_error'
	wait_volume db '.fsck != null' true
	client_continues db
	roles
	assert_eq "$(on "$owner" cat /sys/fs/ext4/drbd29000/errors_count)" 0

	step "a block device with a write cache gets flushes, and is given up when one fails"
	device=$(on "$ASK" sh -ec 'fallocate -l 64M $0; mkfs.ext4 -q -O ^has_journal -e continue $0; mount "$(losetup -f --show --direct-io=on $0)" /mnt
		dd if=/dev/zero of=/mnt/disk bs=1M count=32 conv=fsync status=none; losetup -f --show /mnt/disk' /etc/netssi/cache)
	assert_match "$(on "$ASK" netctl volume move db "$mirror" "$ASK:$device" 2>&1)" 'mirror is given up first.*about 1 s'
	roles
	assert volume_is db '[.copies[].synchronous] | join(" ")' 'true false'
	mount_options "$owner" | has -x barrier
	clients_end
	on "$owner" sh -c 'dd if=/dev/zero of=/proc/$(pgrep -x python3)/root/srv/db/cached bs=4k count=1 conv=fsync; sync'
	on "$mirror" chattr +i /etc/netssi/cache
	on "$owner" sh -c 'dd if=/dev/urandom of=/proc/$(pgrep -x python3)/root/srv/db/cached bs=4k count=1 oflag=direct conv=notrunc'
	wait_for "the failed flush" 10 slowly logged "$mirror" 'failed to flush'
	wait_volume db .current 1
	assert_eq "$(sqlite 'pragma integrity_check')" ok
}

sql() { on "$1" netctl enter db -- python3 -Suc 'import os, sqlite3, sys
print(sqlite3.connect("/srv/db/defaults", isolation_level=None).execute(sys.argv[1]).fetchall()); os._exit(0)' "$2"; }

protection()
{
	local node
	begin
	step "replication stays encrypted when the IPsec tables and the firewall are flushed, also after a restart of netd"
	restart_netd "$owner"
	cluster capture start
	for node in "$mirror" "$owner"; do
		on "$node" sh -c 'nft flush ruleset; ip xfrm policy flush; ip xfrm state flush'
	done
	sqlite "create table secret as select upper('confidential')"
	roles
	client_undisturbed db
	cluster capture stop
	assert on "$mirror" sh -c 'dd if=$0 bs=4M iflag=direct | grep -c CONFIDENTIAL' "$(image db)"
	assert_empty tcpdump -nr "$VMDIR/capture.pcap" 'tcp port 29000'

	step "no connection gets the volume's port as its ephemeral port"
	on "$owner" sysctl -qw net.ipv4.ip_local_port_range='29000 29000' >/dev/null
	refuses 'Cannot assign requested address' "$owner" bash -c ': >/dev/tcp/127.0.0.1/9'
	on "$owner" sysctl -qw net.ipv4.ip_local_port_range='32768 60999'

	step "SQLite's default journal keeps its last commit"
	clients_end
	sql "$owner" 'create table t (n)'
	sql "$owner" 'insert into t values (1)' | { read -r && cluster kill "$owner"; } || :
	wait_volume db '"\(.owner) \(.app)"' "$mirror db"
	wait_for "the service" 20 slowly sql "$mirror" 'select 1'
	assert_eq "$(sql "$mirror" 'select n from t')" '[(1,)]'
	power_on "$owner"

	step "an isolated owner can be rebooted, and detaches its copy"
	client_begin db sqlite 7100 10
	roles
	cluster cut "$owner"
	on "$owner" sh -c 'exec dd if=/dev/zero of=/proc/$(pgrep -x python3)/root/srv/db/held count=1 conv=fsync' &
	wait_volume db .owner "$mirror"
	on "$owner" sh -c 'dmesg -n 8; systemctl --no-block start reboot.target' || :
	wait_for "the reboot" 24 is_off "$owner"
	cluster log "$owner" | tail -n 200 | has 'drbd29000: disk( Failed -> Diskless )'
	cluster heal "$owner"
	power_on "$owner"
	client_continues db
	clients_end
	verify_copies db
}

placement()
{
	on n1 netctl volume create db --size 16M --nodes n1,n2
	step "the mirror follows --nodes"
	assert_match "$(on n1 netctl service add db --nodes n1,n3 --volume db:/srv/db -- sh -c 'test ! -e /run/broken && exec sleep 1d' 2>&1)" \
		'excludes a copy of volume db.*one current copy'
	wait_volume db '"\(.state) \(.copies[1].node)"' 'healthy n3'
	refuses '--nodes of its application excludes n2' n1 netctl volume move db n3 n2

	step "a service that cannot start on the owner is tried on the mirror"
	on n1 sh -c 'touch /run/broken; pkill -fx "sleep 1d"'
	wait_for "the service on n3" 30 slowly same_value n1 apps '.[0] | "\(.node) \(.state)"' 'n3 running'
	assert_eq "$(owner db)" n3

	step "a mirror that has no permitted node is reported"
	on n1 netctl service set db --nodes n3
	wait_for "the warning" 10 slowly reports 'volume db cannot fail over, because --nodes'
	wait_volume db .current 2
}

suspension()
{
	local lines
	step "a program that nothing replaces continues when its node was cut off"
	ASK=n3
	on n1 netctl volume create db --size 16M --nodes n1,n2
	on n1 ssi-run --detach --name plain --volume db:/srv/db sh -c 'while echo $$ >>$0 && sync $0; do sleep 1; done' /srv/db/log
	wait_volume db '"\(.state) \(.app)"' 'healthy plain'
	cluster cut n1
	wait_for "the failure of n1" 30 slowly same_value n3 nodes '.[] | select(.node == "n1").state' dead
	wait_for "the suspension" 10 slowly reports suspended
	cluster heal n1
	wait_volume db '"\(.state) \(.owner) \(.app)"' 'healthy n1 plain'
	assert_eq "$(get n3 'history plain' 'map(select(.event == "resumed")) | length')" 1
	lines=$(on n1 netctl enter plain -- grep -c . /srv/db/log)
	wait_for "a further write" 10 slowly on n1 netctl enter plain -- sh -c '[ "$(grep -c . /srv/db/log)" -gt $0 ]' "$lines"
	assert_eq "$(on n1 netctl enter plain -- sort -u /srv/db/log | wc -l)" 1 "the number of processes that have written"
}

volumes_up $lease_ms
for part in "${PARTS[@]}"; do
	"$part"
done
