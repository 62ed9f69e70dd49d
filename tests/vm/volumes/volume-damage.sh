#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# parts
# A copy that is truncated, deleted, overwritten or restored from a snapshot never replaces a good one.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts files snapshots sizes

generation() { volume db ".copies[] | select(.node == \"$1\").generation"; }
generation_exceeds() { [ "$(generation "$1")" -gt "$2" ]; }
# age_snapshot NODE: the cluster records a generation that the snapshot lacks.
age_snapshot()
{
	local stored
	stored=$(on "$1" od -An -N4 -tu4 "$(dirname "$(image db)")/generation")
	wait_for "a later generation" 20 slowly generation_exceeds "$1" $((stored))
}
# overwrite NODE BLOCK: changes the image behind DRBD's back.
overwrite() { on "$1" dd if=/dev/urandom of="$(image db)" bs=4k seek="$2" count=1 oflag=direct conv=notrunc status=none; }
rebuilt() { wait_for "the report" 10 slowly logged "$1" "$2"; wait_for "the new mirror" 20 slowly logged "$3" "new mirror is on $1"; roles; }

begin()
{
	on n1 netctl volume create db --size 32M --nodes n1,n2
	add_sqlite db
	client_begin db sqlite 7100 10
	roles
}

end()
{
	client_continues db
	assert_eq "$(sqlite 'pragma integrity_check')" ok
	clients_end
	verify_copies db
}

files()
{
	begin
	step "a verification finds and repairs a block that differs, and also runs on a schedule"
	assert_eq "$(on n3 netctl volume verify db)" "volume db: the copies are equal"
	overwrite "$mirror" 8000
	assert_eq "$(on n3 netctl volume verify db -j | jq '.[0].repaired_bytes')" 4096
	on n3 netctl volume resolve db "$owner"
	on n3 netctl volumes | has '4.1 kB repaired'
	overwrite "$mirror" 8001
	overwrite "$mirror" 8002
	on n3 netctl set volume_verify_ms 20s
	wait_volume db .verification.repaired_bytes 8192
	on n3 netctl set volume_verify_ms 0

	step "a truncated mirror is rebuilt"
	roles
	on "$mirror" truncate -s 0 "$(image db)"
	rebuilt "$mirror" 'truncated|no longer contains' "$owner"
	client_undisturbed db

	step "the service fails over from an owner whose files are deleted"
	on "$owner" rm -r "$(dirname "$(image db)")"
	rebuilt "$owner" 'deleted or replaced' "$mirror"
	client_continues db

	step "a mirror that cannot be mounted does not take over"
	overwrite "$mirror" 1 # the group descriptors; the journal has a copy of them, so it loses its superblock too
	overwrite "$mirror" "$(on "$owner" debugfs -R 'bmap <8> 0' "$(image db)" 2>/dev/null)"
	cluster kill "$owner"
	wait_volume db '.copies[1].error | test("cannot be mounted")' true
	assert volume_is db '"\(.state) \(.owner)"' "unavailable $owner"
	power_on "$owner"
	roles
	end
}

snapshots()
{
	begin
	step "a mirror whose virtual machine is restored from a snapshot is rebuilt"
	snapshot_disk "$mirror"
	client_continues db
	age_snapshot "$mirror"
	cluster kill "$mirror"
	restore_disk "$mirror"
	power_on "$mirror"
	rebuilt "$mirror" 'older than the cluster has recorded' "$owner"

	step "a change that the generation does not show is repaired before the volume is healthy"
	overwrite "$mirror" 8000
	cluster kill "$mirror"
	wait_volume db .state degraded
	power_on "$mirror"
	roles
	assert volume_is db .verification.repaired_bytes 4096

	step "both nodes lose power, and the owner returns with a snapshot"
	snapshot_disk "$owner"
	client_continues db
	age_snapshot "$owner"
	cluster stop "$mirror"
	cluster kill "$owner"
	cluster kill "$mirror"
	restore_disk "$owner"
	power_on "$owner"
	power_on "$mirror"
	wait_volume db .owner "$mirror"
	client_continues db

	step "the only current copy is not used after a restore, unless the operator chooses it"
	roles
	break_disk "$mirror"
	wait_volume db .state degraded
	snapshot_disk "$owner"
	client_continues db
	age_snapshot "$owner"
	clients_end
	cluster kill "$owner"
	restore_disk "$owner"
	power_on "$owner"
	wait_volume db '.problem | test("older than")' true
	repair_disk "$mirror"
	assert reports 'volume db is unavailable'
	wait_for "the revert" 20 slowly on "$ASK" netctl volume revert db "$owner" --yes
	client_begin db sqlite 7100 10
	end
}

read_kib() { on n1 sed -n 's/.* dr:\([0-9]*\) .*/\1/p' /proc/drbd; }

sizes()
{
	large_disk n1
	large_disk n2
	step "create and grow compare only blocks that were written"
	on n1 netctl volume create db --size 20G --nodes n1,n2
	assert [ "$(read_kib)" -lt $((32 << 10)) ]
	assert_match "$(on n1 netctl volume grow db --size 22G 2>&1)" 'one current copy for about 1 s'
	assert [ "$(read_kib)" -lt $((96 << 10)) ]
	assert on n2 ssi-run --volume db:/srv/db fallocate -l 21G /srv/db/file
	on n1 netctl volume del db --yes

	step "a power cut between the growth of the files and that of DRBD's device"
	ASK=n3
	on n1 netctl volume create db --size 16M --copies 1 --nodes n1
	on n1 ssi-run --volume db:/srv/db sh -c 'echo kept >/srv/db/file'
	on n1 sh -ec 'mv $0 $0.real; printf "#!/bin/sh\nexec strace -o /run/growth -e sendto -e inject=sendto:delay_enter=999s $0.real \$*\n" >$0
		chmod +x $0' /usr/local/sbin/ssi-volume
	on n3 netctl volume grow db --size 70G >/dev/null 2>&1 &
	wait_for "the request to DRBD" 20 slowly on n1 grep -qs sendto /run/growth
	assert_eq "$(on n1 stat -c %s "$(image db)")" $((70 << 30))
	cluster kill n1
	power_on n1
	large_disk n1
	wait_for "the attached copy" 20 slowly on n1 grep -qs 'ro:Primary.*ds:UpToDate' /proc/drbd
	assert_eq "$(on n1 debugfs -R 'cat data/file' /dev/drbd29000 2>/dev/null)" kept
}

volumes_up 6000
for part in "${PARTS[@]}"; do
	"$part"
done
