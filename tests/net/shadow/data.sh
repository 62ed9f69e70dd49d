#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# The data directories of an application with a shadow: each kind of change, the copies that a takeover leaves, a full
# disk, a directory that cannot be replaced, a failed restore, the last copy, and the writable layer of an image.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/ledger.sh"
. "$TEST_TOP/tests/net/support/data_stream.sh"
parts changes mapping copies full-disk obstacles failed-restore last-copy image
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
LEASE_MS=4000 ledger_cluster
on n1 netctl drain n3

digest() { on "$1" sh -c "cd $2 && find . -type f -exec md5sum {} + | sort | md5sum"; }
round_is_small() { on n1 supervisor-call "$1" hello | jq -e '(.ok // .).shadow.bytes | . > 0 and . < 4000000'; }

# The sender tracks everything on ext4, no mappings on tmpfs, and nothing on ramfs.
part_changes()
{
	local copy sender
	cp "$TEST_TOP"/tests/net/support/{services/data_changes,state/aio}.py "$NETDIR/share"
	for app in ext4:ranges,mappings,truncations,database tmpfs:ranges,mappings,many-writes,many-names ramfs:truncations,database; do
		step "$app"
		kinds=${app#*:} app=${app%:*}
		D=/mnt/$app/app/data
		provide "/mnt/$app"
		on n1 sh -c "mkdir -p $D; rm -f /run/change"
		on n1 netctl service add "$app" --shadow 1s --data "$D" -- python3 /share/data_changes.py "$D" "$kinds"
		wait_for "the program" 20 printed ready
		shadow_current n1 "$app"
		copy=$(on n2 sh -c "echo $D.netssi-shadow-*/copy") sender=$(worker n1)
		change
		shadow_current n1 "$app"
		shadow_current n1 "$app"
		assert_eq "$(digest n2 "$copy") $(worker n1)" "$(digest n1 "$D") $sender"
		assert_empty on n2 ls "$copy/../spare"
		wait_for "rounds without the unchanged files" 5 round_is_small "$app"
		on n1 netctl service del "$app"
		wait_for "the removal of the copy" 10 no_shadow_copy n2
	done
}

part_mapping()
{
	step "a takeover on ext4, where the directory is a mount point"
	D=/mnt/ext4 INTERVAL_MS=1500 # the program rewrites each page between two rounds
	provide $D
	ledger_start
	shadow_current n1 ledger
	copy=$(on n2 ls $D/.netssi)
	shadow_current n1 ledger
	assert_eq "$(on n2 ls $D/.netssi)" "$copy"
	cluster kill n1
	wait_for "the takeover" 10 ledger_runs n2
}

part_copies()
{
	step "the old node keeps its copy, and holds the next shadow"
	ledger_start
	cluster kill n1
	wait_for "the takeover" 10 ledger_runs n2
	ledger_boot n1
	wait_copies 'n1 old 1, n2 current 2'
	on n2 netctl data | has 'old .* writes that the current copy lacks'
	on n2 netctl data prune ledger --dry-run | has 'writes that the current copy lacks'
	shadow_current n2 ledger
	assert_eq "$(shadow_node n2 ledger)" n1
	newer=$(digest n1 $D.moved)

	step "a power cut of the shadow's node leaves no copy behind"
	copy=$(on n1 sh -c "ls -d $D.netssi-shadow-*")
	cluster kill n1
	ledger_boot n1
	wait_for "the removal of the copy" 10 on n1 test ! -e "$copy"
	wait_for "a new copy" 10 on n1 sh -c "test -e $D.netssi-shadow-*"
	shadow_current n2 ledger

	step "a migration to the shadow's node keeps the copy that was given up"
	on n2 netctl migrate ledger n1
	wait_for "the migration" 10 ledger_runs n1
	wait_copies 'n1 current 3, n1 replaced null, n2 old 2'
	assert_eq "$(get n1 data 'any(.note)')" false
	assert_eq "$(digest n1 $D.before)" "$newer"
	wait_for "the removal of the copy" 10 no_shadow_copy n1

	step "the operator returns to the newer copy after a takeover"
	shadow_usable n1 ledger
	cluster kill n1
	wait_for "the takeover" 10 ledger_runs n2
	on n2 netctl service del ledger
	ledger_boot n1
	wait_for "the old copy" 10 has_left n1 $D
	newer=$(digest n1 $D.moved)
	revert ledger n1
	assert_eq "$(digest n1 $D)" "$newer"
}

part_full-disk()
{
	step "a full disk is reported, and does not harm the application"
	on n2 mount -t tmpfs -o size=8M small /srv
	ledger_start
	on n1 sh -c "head -c 12M /dev/urandom >$D.large; mv $D.large $D/large"
	wait_get n1 'apps ledger' '.[0].shadow | tojson | test("No space")' true
	ledger_runs n1

	step "the shadow recovers when the data fits again"
	on n1 rm $D/large
	shadow_current n1 ledger

	step "the last round stays valid while the disk is full"
	wait_get n1 'apps ledger' '.[0].shadow.problem' null
	on n1 sh -c "head -c 12M /dev/urandom >$D.large; mv $D.large $D/large"
	wait_get n1 'apps ledger' '.[0].shadow | tojson | test("No space")' true
	cluster kill n1
	wait_for "the takeover" 10 ledger_runs n2
}

reports() { wait_get n1 'apps ledger' ".[0].shadow | .state != \"usable\" and (tojson | test(\"$1\"))" true 20; }

part_obstacles()
{
	step "a directory in the lower layer of an overlay is reported before a takeover needs it"
	D=/var/lib/redis
	on n2 touch $D/own
	on n1 netctl service add ledger --no-wait --shadow 500ms --data $D -- /share/ledger $D /share/trace.log
	reports 'lower layer'

	step "an immutable directory is reported too"
	on n1 netctl service set ledger --unset shadow
	on n2 sh -c "cp -a $D $D.new && rm -r $D && mv $D.new $D && chattr +i $D"
	on n1 netctl service set ledger --no-wait --shadow 500ms
	reports lsattr

	step "the takeover succeeds after the remedy, and keeps the node's own files"
	on n2 chattr -i $D
	shadow_usable n1 ledger
	cluster kill n1
	wait_for "the takeover" 10 ledger_runs n2
	wait_for "the own file" 10 on n2 test -e $D.before/own
}

wait_kept() { wait_get n2 data 'map("\(.node) \(.state) \(.generation)") | join(", ")' 'n1 unreachable 1, n2 old 1' 30; }

part_failed-restore()
{
	step "the old node's copy stays current"
	ledger_start
	cluster kill n1
	rm "$TRACE"
	wait_get n2 'history ledger' 'tojson | test("trace")' true
	wait_kept
	wait_for "the rollback" 10 eval '[ "$(on n2 sh -c "echo $D*")" = $D.moved ]'
	ledger_boot n1
	wait_for "a new start with the old files" 10 grep -qs '^wrong: .* at step 0' "$TRACE"
}

part_last-copy()
{
	step "the data survives a shadow that is too old, and a supervisor that is killed before the node's death"
	provide /mnt/ext4
	on n1 mkdir -p "$D"
	on n1 netctl service add killed --shadow 500ms --data "$D" -- sh -c 'cat /etc/nodename >>$0/hosts; exec sleep 1d' "$D"
	shadow_current n1 killed
	assert_eq "$(get n1 'apps killed' '.[0].shadow.max_age_ms / 10000 | floor | . == 3 or . == 4')" true "the default limit"
	on n1 netctl service add old --no-wait --shadow 500ms --shadow-max-age 3s --data /mnt/ext4 -- \
		sh -c 'cat /etc/nodename >>/mnt/ext4/hosts; exec sleep 1d'
	wait_get n1 'apps old' '.[0].shadow.rounds >= 3' true 20
	cluster kill n1
	on n2 pkill -KILL --oldest -f '^ssi-run --keeper'
	wait_get n2 data 'map(select(.node == "n2") | "\(.app) \(.state)") | join(", ")' 'killed old, old old' 30
	on n2 netctl data | has 'last round of a shadow'
	wait_for "the remedy" 10 status_matches n2 'service old is waiting.*netctl data revert old'

	step "one command starts each service from that data"
	on n2 netctl data revert old
	on n2 netctl data revert killed
	for dir in /mnt/ext4 "$D"; do
		wait_for "the start" 15 eval '[ "$(on n2 cat "$dir/hosts" | xargs)" = "n1 n2" ]'
	done
}

part_image()
{
	. "$TEST_TOP/tests/net/support/images/lib.sh"
	images_begin busybox
	on n1 netctl service add box --shadow 500ms --image "$IMAGES:busybox" -- sleep 1000
	shadow_usable n1 box
	inside box sh -c 'echo kept >/file; rm /bin/ls'
	on n1 netctl enter box sleep 999 </dev/null &
	wait_for "the session" 10 on n1 pgrep -xf 'sleep 999'
	shadow_current n1 box
	cluster kill n1
	wait_get n2 'apps box' '.[0] | "\(.node) \(.state)"' 'n2 running'
	assert_eq "$(on n2 netctl enter box sh -c 'test ! -e /bin/ls && cat /file' </dev/null)" kept
	on n2 netctl service del box
	wait_for "nothing is left" 10 nothing_left n2
}

"part_${PARTS[0]}"
