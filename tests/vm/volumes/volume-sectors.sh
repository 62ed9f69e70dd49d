#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# parts
# The owner's disk has unreadable blocks that no verification has met, and another node needs a copy. The service keeps
# running, and only unreadable data prevents that copy. In the part "random", SEED selects the faults, and FAULTS their number.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts copies random
DISK=/dev/worn FREE_BLOCK=7000

# spoil [BLOCK...]: makes exactly these blocks of n1's disk unreadable.
spoil() { on n1 sh -c 'modprobe dm-flakey; python3 -S /share/bad_disk.py /etc/netssi/worn "$@"' sh $DISK "$@"; }
detachments() { on n1 dmesg | grep -c 'Local IO failed' || :; }
undisturbed() { assert_eq "$(detachments) $(get n1 services '.[0].restarts')" "0 0" "the detachments and restarts"; }
enter() { on n1 netctl enter db -- "$@"; }
wait_mirror() { wait_volume db '"\(.state) \(.copies[1].node) \(.app)"' "healthy $1 db"; }
is_rebuilt() { [ "$(on "$1" stat -c %s "$image")" = $((32 << 20)) ]; }

rebuild()
{
	on "$1" truncate -s 0 "$image"
	wait_for "the new image" 30 slowly is_rebuilt "$1"
	wait_mirror "$1"
}

begin()
{
	volumes_up 12000
	install "$TEST_TOP/tests/vm/volumes/bad_disk.py" "$VMDIR/share/"
	on n1 sh -c 'truncate -s 32M /etc/netssi/worn; sync'
	spoil
	on n1 netctl volume create db --size 32M --nodes n1:$DISK,n2 --accept volatile-cache
	on n1 netctl service add db --volume db:/srv/db -- python3 -Sc 'import os, time
fd = os.open("/srv/db/busy", os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
while os.pwrite(fd, os.urandom(8192), 0): time.sleep(0.5)'
	enter dd if=/dev/urandom of=/srv/db/noise bs=1M count=2 conv=fsync status=none
	image=$(image db)
}

copies()
{
	local block
	step "a move omits an unreadable block in free space"
	spoil $FREE_BLOCK
	on n1 netctl volume move db n2 n3
	assert reports "4 KiB are unreadable on n1 at sector $((FREE_BLOCK * 8)); affected: free space"
	undisturbed

	step "unreadable data ends a move and a migration, and the mirror stays current"
	enter dd if=/dev/zero of=/srv/db/letter bs=4k count=1 conv=fsync status=none
	block=$(on n1 debugfs -c -R 'bmap data/letter 0' /dev/drbd29000 2>/dev/null)
	spoil "$block" $FREE_BLOCK
	refuses "not moved.*unreadable on n1 at sector $((block * 8)); affected: letter" n2 netctl volume move db n3 n2
	refuses 'unreadable on n1.*affected: letter' n1 netctl migrate db n2
	assert volume_is db '.copies[1] | "\(.node) \(.state)"' 'n3 current'

	step "the move succeeds when that file is deleted"
	enter rm /srv/db/letter
	on n1 netctl volume move db n3 n2

	step "a rebuild omits a further block"
	spoil "$block" $FREE_BLOCK $((FREE_BLOCK + 1))
	rebuild n2
	assert volume_is db '.copies[0] | "\(.unreadable_bytes) \(.unreadable_sectors)"' "12288 [$((block * 8)),$((FREE_BLOCK * 8))]"
	undisturbed

	step "the volume recovers from a block that becomes unreadable after the survey"
	spoil
	on n3 nft 'add table ip switch; add chain ip switch in { type filter hook prerouting priority -400; }
		add rule ip switch in ip protocol esp drop'
	on n2 netctl volume move db n2 n3 >/dev/null 2>&1 &
	wait_volume db '.copies[1] | "\(.node) \(.state)"' 'n3 syncing'
	spoil $FREE_BLOCK
	on n3 nft delete table ip switch
	wait_mirror n3
	assert_eq "$(detachments)" 1
}

# The service fails over if the mirror has become current in time.
cut_owner()
{
	cluster kill n1
	power_on n1
	spoil "${bad[@]}"
	all_up n2
	wait_volume db '"\(.state) \(.app)"' 'healthy db'
	[ "$(owner db)" = n1 ] || on n2 netctl migrate db n1
}

random()
{
	local kinds=(move rebuild owner-loses-power mirror-loses-power) first i kind mirror third before
	RANDOM=${SEED:-1} ASK=n2
	first=$RANDOM
	for ((i = 0; i < ${FAULTS:-$(by_size 2 8 40)}; i++)); do
		kind=${kinds[(first + i) % 4]} bad=($((FREE_BLOCK + RANDOM % 1000)) $((FREE_BLOCK + RANDOM % 1000)))
		mirror=$(mirror db) third=$(third db) before=$(detachments)
		step "$((i + 1)) at $SECONDS s: $kind with the unreadable blocks ${bad[*]}"
		spoil "${bad[@]}"
		case $kind in
		move) on n1 netctl volume move db "$mirror" "$third" ;;
		rebuild) rebuild "$mirror" ;;
		*)
			on n1 netctl volume move db "$mirror" "$third" >/dev/null 2>&1 &
			await_file "$third" /proc/drbd 'cs:(WFConnection|SyncTarget|Connected)'
			if [ "$kind" = owner-loses-power ]; then cut_owner; else cluster kill "$third"; power_on "$third"; fi
			all_up n1
			;;
		esac
		wait_volume db '"\(.state) \(.owner) \(.app)"' 'healthy n1 db'
		[ "$kind" = owner-loses-power ] || assert_eq "$(detachments)" "$before"
		on n1 netctl volume retry db >/dev/null # the next fault has another cause
	done
}

begin
for part in "${PARTS[@]}"; do
	"$part"
done
spoil
verify_copies db
