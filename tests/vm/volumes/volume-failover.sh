#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# One case of each way in which a volume changes its owner or loses a copy, under a client that detects lost commits.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
. "$TEST_TOP/tests/net/support/guides.sh"

volumes_up 6000
on n1 netctl volume create db --size 48M --nodes n1,n2
add_sqlite db
client_begin db sqlite 7100 20

step "a migration keeps the device and inode numbers"
identity() { on n1 netctl enter db -- stat -c %d:%i /srv/db/db; }
before=$(identity)
on n1 netctl migrate db n2
client_undisturbed db
assert_eq "$(identity)" "$before"

step "a migration is rolled back after the target has written to its copy"
roles
on "$ASK" netctl migrate db "$mirror" &
migration=$!
on "$mirror" chrt -f 50 bash -c 'exec 3<> <(:); until [ -e /sys/fs/ext4/drbd29000 ]; do read -rt 0.02 <&3; done
	echo 1 >/sys/fs/cgroup/ssi.slice/ssi-db.scope/cgroup.kill'
assert_fails 1 wait $migration
client_undisturbed db
assert_eq "$(owner db)" "$owner"

step "the owner's netd restarts without a new session"
roles
before=$(on "$owner" ip xfrm state list nokeys | grep spi)
restart_netd "$owner"
client_undisturbed db
assert_eq "$(on "$owner" ip xfrm state list nokeys | grep spi)" "$before"

step "the mirror's disk fails, and recovers"
flushes_begin "$owner"
break_disk "$mirror"
wait_volume db '.copies[1].state' failed
flushes_end "$owner"
assert reports 'volume db is degraded'
assert volume_is db .current 1
refuses 'volume db has a copy that is not current' "$ASK" netctl exec "$owner" --rolling --reboot --wait 3 --ignore-warnings -- true
client_undisturbed db
repair_disk "$mirror"

step "the owner's disk fails"
roles
break_disk "$owner"
wait_volume db .owner "$mirror"
client_continues db
repair_disk "$owner"

step "the writes of a partitioned owner are held, even those of a process that no lease fences"
roles
cluster cut "$owner"
on "$owner" sh -c 'exec dd if=/dev/zero of=/proc/$(pgrep -x python3)/root/srv/db/stale count=1 conv=fsync' &
writer=$!
wait_volume db .owner "$mirror"
client_continues db
assert kill -0 $writer
cluster heal "$owner"
wait $writer || :
roles
assert_fails 1 on "$ASK" netctl enter db -- test -e /srv/db/stale

step "the owner loses power, and later receives only the changed blocks"
cluster kill "$owner"
wait_volume db .owner "$mirror"
client_continues db
power_on "$owner"
roles
received_kib=$(on "$mirror" sed -n 's/.* nr:\([0-9]*\) .*/\1/p' /proc/drbd)
echo "received $received_kib KiB"
assert [ "$received_kib" -lt $((12 << 10)) ]

step "both nodes lose power, and the first to return waits for the other"
cluster stop "$mirror"
cluster kill "$owner"
cluster kill "$mirror"
power_on "$mirror"
wait_volume db .state unavailable
wait_for "the attached copy" 20 slowly on "$mirror" grep -qs 'ro:Secondary.*ds:Consistent' /proc/drbd
power_on "$owner"
client_continues db

step "a mirror whose node stays away is replaced, and erased when the node returns"
roles
on "$ASK" netctl set volume_repair_ms 3s
cluster cut "$mirror"
wait_volume db '.copies[1] | .node + " " + .state' "$ASK current"
on "$ASK" netctl set volume_repair_ms 0
cluster heal "$mirror"
wait_for "the old copy is erased" 30 slowly on "$mirror" test ! -e "$(image db)"
client_continues db

step "a former owner that cannot unmount its copy is replaced"
roles
on "$owner" sh -c 'cd /proc/$(pgrep -x python3)/root/srv/db && setsid -f sleep 9999 <&- >&- 2>&-'
on "$ASK" netctl migrate db "$mirror"
wait_volume db '.copies[1].error | test("still uses")' true
on "$ASK" netctl set volume_repair_ms 3s
wait_volume db '.copies[1] | .node + " " + .state' "$ASK current"
on "$ASK" netctl set volume_repair_ms 0
on "$owner" pkill -fx 'sleep 9999'
wait_for "the old copy is erased" 30 slowly on "$owner" test ! -e "$(image db)"
client_continues db
clients_end

step "a stale copy is used only after a revert"
roles
refuses 'nothing has to be given up' "$ASK" netctl volume revert db --yes
break_disk "$mirror"
sqlite 'create table given_up (n)'
wait_volume db '.copies[1].state' failed
cluster kill "$owner"
repair_disk "$mirror"
wait_volume db '[.copies[].state] | join(" ")' 'down stale'
assert reports 'volume db is unavailable'
refuses 'volume db is unavailable' "$ASK" netctl volume create db --size 48M
refuses 'no current copy' "$mirror" ssi-run --volume db:/srv/db true
refuses "all changes since .* only the copy on $owner has.*--yes" "$ASK" netctl volume revert db
on "$ASK" sh -c "$(guide_commands volumes 'What happens after a failure') --yes"
client_begin db sqlite 7100
power_on "$owner"
wait_healthy db
assert_match "$(sqlite 'select count(*) from given_up')" 'no such table'
assert_eq "$(sqlite 'pragma integrity_check')" ok
client_undisturbed db
verify_copies db

step "a cluster that is recovered from the log of a stale mirror neither serves nor overwrites a copy"
roles
on "$ASK" netctl service start db
client_continues db
cluster cut "$mirror"
client_continues db
cluster kill "$owner"
cluster kill "$ASK"
cluster heal "$mirror"
ASK=$mirror
wait_for "the recovery" 20 slowly on "$ASK" netctl recover --force
wait_volume db '.problem | test("netctl recover")' true
power_on "$owner"
wait_volume db '[.copies[].state] | join(" ")' 'stale stale'
refuses 'either copy' "$ASK" netctl volume revert db --yes
wait_for "the revert" 20 slowly on "$ASK" netctl volume revert db "$owner" --yes
client_continues db
verify_copies db
