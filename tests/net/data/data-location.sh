#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a start on any node uses the current copy of its data directory, and the `netctl data` commands.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up
cluster_vip
long_lease
tmpdir

step "a start uses the current copy, whether its node has a link, a directory of its own or nothing"
on n1 sh -c "mkdir $D; echo first >$D/file"
start n1 db
on n1 netctl migrate db n2
on n2 sh -c "echo second >$D/file"
stop db
assert_eq "$(content n3 db)" "n2 second"
on n3 sh -c "mkdir $D; echo own >$D/file"
start n3 db
wait_get n1 apps '.[0].node' n2
wait_get n1 moves length 0
on n1 netctl migrate db n3
on n3 sh -c "echo third >$D/file"
stop db
assert_eq "$(content n1 db)" "n3 third"
wait_copies "n1 old 1, n2 old 2, n3 current 3, n3 replaced null"
assert_eq "$(get n2 data 'all(.app == "db" and .bytes >= 0 and .since)')" true
assert_command 0 "db +n1 +old +1 .*$D.moved" n2 netctl data
assert_eq "$(on n1 netctl --complete data re) $(on n1 netctl --complete data prune d | sort -u)" "revert db"
assert_command 0 'Usage: netctl data.*Usage: netctl data prune' n1 netctl data --help

step "another name gets the directory only if the path is unambiguous and its owner is stopped"
assert_eq "$(content n1 backup)" "n3 third"
assert_command 125 'the path belongs to application backup' n3 ssi-run --name other --data $D true
start n3 db
assert_command 125 'application db uses this directory' n1 ssi-run --name backup --data $D true
on n1 netctl data forget backup
assert_command 1 'db is running' n1 netctl data forget db
assert_command 1 'db is running' n1 netctl data revert db

step "a revert says what it gives up, and the copy that it supersedes becomes an old one"
stop db
assert_command 0 'would return to the copy on n2 \(generation 2 of 3\).*all changes since 2.* on n3' n1 netctl data revert db --dry-run
on n1 netctl data revert db n1
wait_copies "n1 current 4, n2 old 2, n3 old 3, n3 replaced null"
assert_eq "$(content n1 db)" "n1 first"
assert_eq "$(on n3 cat $D.moved/file)" third

step "another application's directory or old copy is not replaced"
on n2 sh -c 'mkdir /srv/same; echo wiki >/srv/same/file'
on n1 mkdir /srv/same
D=/srv/same start n2 wiki
D=/srv/same start n1 shop
on n1 netctl migrate wiki n3
stop wiki
assert_command 1 'n3: application wiki keeps its data' n1 netctl migrate shop n3
is_blocked() { [[ $(on n1 netctl migrate shop n2 --dry-run 2>&1) == *$1* ]]; }
wait_for "n2 has moved its copy aside" 10 is_blocked 'n2: application wiki has an old copy'
assert_command 1 'netctl data prune wiki n2' n1 netctl migrate shop n2
assert_command 0 'deleting /srv/same.moved on n2' n1 netctl data prune wiki n2
on n1 netctl migrate shop n2
assert_eq "$(D=/srv/same content n2 wiki)" "n3 wiki"
stop shop

full || exit 0
step "a full or read-only disk on the source leaves no usable old copy"
for state in nr_inodes=16 ro; do
	disk=/srv/${state%=*}
	on n1 sh -c "mkdir $disk; mount -t tmpfs -o nr_inodes=16 none $disk; mkdir -p $disk/db/sub; echo old >$disk/db/file"
	D=$disk/db start n1 disk
	on n1 sh -c 'i=0; while mkdir $0/other$i 2>/dev/null; do i=$((i + 1)); done' "$disk"
	on n1 mount -o "remount,$state" "$disk"
	on n1 netctl migrate disk n2
	on n2 sh -c "echo new >$disk/db/file"
	stop disk
	for name in other disk; do
		assert_eq "$(D=$disk/db content n1 $name)" "n2 new"
	done
	assert_fails 125 on n1 ssi-run --name part --data "$disk/db/sub" true
	on n1 mount -o remount,rw "$disk"
	wait_for "the old copy is moved aside" 10 on n1 test -e "$disk/db.moved/file"
done

step "a restore on another node supersedes the copy that the checkpoint was taken from"
start n1 db
mkdir -m 700 "$NETDIR/share/saved"
on n1 netctl checkpoint db /share/saved
on n2 netctl restore /share/saved
on n2 sh -c "echo restored >$D/file"
stop db
assert_eq "$(content n1 db)" "n2 restored"
wait_copies "n1 old 4, n2 current 5, n2 replaced null, n3 old 3, n3 replaced null"

step "a restore also replaces a directory that is missing"
on n2 rm -r $D
assert_command 125 'No such file' n2 ssi-run --name db --data $D true
assert_command 125 'does not exist on the target node.*netctl data revert' n1 ssi-run --name db --data $D true
assert_command 1 'current copy is unreachable, missing' n1 netctl data prune db
wait_get n1 apps length 0
on n2 netctl restore /share/saved
stop db

step "a start waits for a node that is down, and continues after a revert"
on n1 netctl set lease_ms 2000
cluster kill n2
wait_get n1 nodes '.[] | select(.node == "n2").state' dead 20
for node in n3 n1; do
	on $node ssi-run --name db --data $D sh -c "cat /etc/nodename $D/file" >"$TMP/out" 2>"$TMP/err" </dev/null &
	waiting=$!
	wait_for "the message" 10 grep -q 'n2 is lost for good, `netctl data revert db`' "$TMP/err"
	[ $node = n1 ] || stop db
	[ $node = n1 ] || wait $waiting || :
done
on n3 netctl data revert db
wait $waiting
assert_eq "$(xargs <"$TMP/out")" "n1 first"

step "after prune and forget, a start uses its own node's directory"
wait_get n1 apps length 0
assert_command 1 'n2 has not yet moved' n1 netctl data forget db $D
on n1 netctl leave n2 --force
on n1 netctl data prune db
wait_for "the copy is deleted" 10 on n3 sh -c "[ \"\$(echo $D*)\" = $D.before ]"
on n1 netctl data forget db $D
on n3 mv $D.before $D
assert_eq "$(content n3 db)" "n3 own"
assert_command 1 'knows no data directory' n1 netctl data revert nobody
assert_command 125 'No such file or directory; create it' n1 ssi-run --data /srv/none true
