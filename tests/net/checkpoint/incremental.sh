#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies incremental checkpoints into one directory. Each version stores the changes since the previous
# one and can be restored even if other versions are deleted. A failed checkpoint leaves the application
# running, the existing versions intact and no partial version. This test covers --data directories.
# Incremental memory dumps need kernel support and are covered by tests/vm/migration/increments.sh.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
cluster_vip 3
tmpdir

D=/var/tmp/kept
DATA=/var/tmp/d
runs() { [ "$(get n1 apps '[.[] | select(.app == "job") | .state] | join(" ")')" = running ]; }
versions() { on n1 sh -c "ls -A $D | sort -n" | xargs; }
save() { on n1 netctl checkpoint job "${1:-$D}" --leave-running "${@:2}" -j >"$TMP/json" && jq -c '.[0]' "$TMP/json"; }
saved() { jq -e ".[0] | $1" "$TMP/json" >/dev/null || fail "$1: $(cat "$TMP/json")"; }
state() { on n1 sh -c "cd $DATA && find . -type f | LC_ALL=C sort | xargs sha256sum"; }
finish() { on n1 netctl signal job KILL; wait_for "the process exits" 5 apps_are_gone; }
# refused_with WORDS CMD...: expect CMD on n1 to exit with status 1 and an error that includes a remedy.
refused_with()
{
	assert_fails 1 on n1 "${@:2}" >"$TMP/out" 2>"$TMP/err"
	assert_match "$(grep -v ' \.\.\.$' "$TMP/err")" "$1.*; ."
}

# The job runs each line written to the FIFO as a command in its data directory.
on n1 sh -c "mkdir -p $DATA; mkfifo /var/tmp/orders; head -c 20000000 /dev/urandom >$DATA/big; seq 100 >$DATA/small; sleep 1.2"
on n1 ssi-run --detach --name job --data $DATA sh -c "cd $DATA; exec 3<>/var/tmp/orders; while read -r line <&3; do eval \"\$line\"; echo \$line >>log; done"
wait_for "the application is ready" 5 runs
order() { on n1 sh -c "echo '$1' >/var/tmp/orders"; wait_for "'$1'" 5 on n1 sh -c "tail -n 1 $DATA/log | grep -Fqx '$1'"; }

step "write three versions"
save
saved '.version == 1 and .running and (has("since") | not) and .bytes > 20000000'
state >"$TMP/1"
order 'echo two >two; rm small; printf 2 | dd of=big bs=1 seek=5000000 conv=notrunc'
save
saved '.version == 2 and .since == 1 and .bytes < 19000000'
state >"$TMP/2"
order 'echo three >three; rm two; printf 3 | dd of=big bs=1 seek=9000000 conv=notrunc'
on n1 netctl checkpoint job $D --leave-running | tee "$TMP/out" | has "checkpointed job to $D/3 on n1: .* changed since version 2, .*is still running"
state >"$TMP/3"
assert_eq "$(versions)" "1 2 3"
[ "$(on n1 du -sm $D | cut -f1)" -lt 35 ] || fail "$(on n1 du -am $D)"
finish

step "each version restores its own content, even without the others"
for v in 2 1 3; do
	[ $v != 3 ] || on n1 rm -r $D/1 $D/2
	on n1 sh -c "rm -rf $DATA; mkdir $DATA; echo other >$DATA/other"
	on n1 netctl restore $D/$v | has "restored job on n1 from $D/$v, version $v"
	state | diff "$TMP/$v" - || fail "version $v is not what it was"
	[ $v = 3 ] || finish
done
order 'echo four >four'

full || exit 0
step "the first checkpoint after a restore, or after a checkpoint to another directory, is a full one"
save
saved '.version == 4 and (has("since") | not) and .bytes > 20000000'
save
saved '.version == 5 and .since == 4'
save /var/tmp/elsewhere
saved '.version == 1 and (has("since") | not)'
save
saved '.version == 6 and (has("since") | not)'

step "--keep retains only the latest versions"
save $D --keep 2
saved '.version == 7 and .since == 6'
assert_eq "$(versions)" "6 7"
assert_fails 2 on n1 netctl checkpoint job $D --leave-running --keep 0 2>/dev/null

step "corrupt data shared with an earlier version prevents the restore, and the error names that version"
order 'echo five >five'
finish
on n1 sh -c "f=\$(ls $D/7/1/data-0.blocks) && cp -a \$f /var/tmp/whole && printf X | dd of=\$f bs=1 seek=100000 conv=notrunc 2>/dev/null"
refused_with 'damaged: data-0.blocks of version 6' netctl restore $D
on n1 mv $D/7/1/data-0.blocks /var/tmp/damaged
refused_with 'incomplete: data-0.blocks of version 6' netctl restore $D
wait_for "no application remains" 5 apps_are_gone
on n1 sh -c "cat /var/tmp/whole >/var/tmp/damaged && mv /var/tmp/damaged $D/7/1/data-0.blocks"
on n1 netctl restore $D | has 'version 7'

gate_criu n1
wait_get n1 status '.[0].state' up
wait_for "the application is ready" 10 runs
half()
{
	on n1 sh -c 'rm -f /run/at-gate; : >/run/shut'
	on n1 netctl checkpoint job "$D" "$@" >"$TMP/half" 2>&1 &
	half=$!
	wait_for "CRIU" 10 on n1 test -e /run/at-gate
}
open_gate() { on n1 rm /run/shut; }

step "concurrent operations are refused during a checkpoint"
half --leave-running
refused_with 'another checkpoint' netctl checkpoint job /var/tmp/elsewhere --leave-running
refused_with 'a checkpoint of it|being checkpointed' netctl migrate job n2
refused_with 'a checkpoint of it|being checkpointed' netctl freeze job
assert_fails 1 on n1 netctl freeze job -j >"$TMP/out" 2>&1
assert_match "$(cat "$TMP/out")" '"kind": ?"in-progress"'
open_gate
wait $half || fail "$(cat "$TMP/half")"
assert_eq "$(versions)" "6 7 8"

step "netd is killed during a checkpoint: the application continues, and the next checkpoint is correct"
half --leave-running
cluster netd n1 kill
open_gate
cluster netd n1 start
! wait $half || fail "the command succeeded unexpectedly"
wait_get n1 status '.[0].state' up
wait_for "the application is ready" 10 runs
order 'echo six >six'
state >"$TMP/now"
despite 'another checkpoint|being checkpointed' save
assert_eq "$(versions)" "6 7 8 9"

step "the file system fills up during a checkpoint"
on n1 sh -c 'mkdir /var/tmp/little; mount -t tmpfs -o size=21m,mode=700 none /var/tmp/little'
on n1 sh -c "head -c 3000000 /dev/urandom >$DATA/more"
refused_with 'room|free' netctl checkpoint job /var/tmp/little --leave-running
assert_empty on n1 ls -A /var/tmp/little
order 'rm more'

step "the supervisor is killed during a checkpoint: the application exits, and existing versions remain"
half
on n1 sh -c 'kill -9 $(pgrep -x ssi-run)'
open_gate
! wait $half || fail "the command succeeded unexpectedly"
wait_for "the process exits" 10 apps_are_gone
on n1 sh -c "rm -rf $DATA"
on n1 netctl restore $D | has 'version 9'
state | diff "$TMP/now" - || fail "the restored directory differs"
assert_eq "$(on n1 sh -c "ls $D | sort -n" | xargs)" "6 7 8 9"

step "the next checkpoint removes the leftovers of the crash"
save
assert_eq "$(versions)" "6 7 8 9 10"

# restore_without_quorum DIR: begin a restore, and take the quorum away while CRIU runs.
restore_without_quorum()
{
	on n1 sh -c 'rm -f /run/at-gate; : >/run/shut'
	on n1 netctl restore "$1" >"$TMP/half" 2>&1 &
	half=$!
	wait_for "CRIU" 20 on n1 test -e /run/at-gate
	cluster netd n2 kill
	cluster netd n3 kill
	open_gate
}
restore_quorum()
{
	! on n1 netctl set notice_ms 100 2>/dev/null || fail "there is a quorum"
	cluster netd n2 start
	cluster netd n3 start
}

step "a restore of data directories finishes once the quorum returns"
finish
on n1 ssi-run --detach --name plain sleep 1000
on n1 netctl checkpoint plain /var/tmp/plain
wait_for "the process exits" 5 apps_are_gone
restore_without_quorum $D
restore_quorum
wait $half || fail "$(cat "$TMP/half")"
wait_get n1 apps '.[0].state' running 20

step "an application restored without a quorum is reported as running once the quorum returns"
finish
restore_without_quorum /var/tmp/plain
wait $half || fail "$(cat "$TMP/half")"
restore_quorum
wait_get n1 apps '.[0].state' running 20
