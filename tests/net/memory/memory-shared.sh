#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that shared memory and deleted files keep their preallocated space, that a System V segment is tracked, and
# that a dry run names and counts the memory that lengthens the freeze.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
cluster_up 2
gate_criu n1
cluster_vip 2
long_lease
tmpdir

segments_begin() { program_begin segments "$TEST_TOP/tests/net/support/memory/segments.py" "$@"; }

step "preallocated space is migrated on both paths"
segments_begin preallocated heap
space=$(ask space)
for path in auto auto criu auto; do
	use_path $path
	migrate
	assert_eq "$(ask space)" "$space" "the sizes, blocks and checksums"
done

step "a checkpoint has it too"
eval "exec ${CONTROL[1]}>&-"
wait "${CONTROL_PID-}" 2>/dev/null || :
on n1 netctl checkpoint segments /share/saved >/dev/null
wait_get n1 apps length 0 20
on n1 netctl restore /share/saved >/dev/null
wait_get n1 'ports :7000' length 1 60
talk_to segments 7000
assert_eq "$(ask space)" "$space" "the sizes, blocks and checksums"
memory_end

step "a System V segment is not compared in the freeze"
segments_begin sysv
# The segment's status has the time of its last attachment only in seconds.
is_past() { (($(date +%s) > $1 + 1)); }
wait_for "the next second" 5 is_past "$(date +%s)"
migrate
assert_eq "$(result ".compared_bytes < $((8 << 20))")" true "only the changes were read in the freeze"
migrate

# The tracker waits for the stopped receiver meanwhile, so it cannot come across the second mapping.
for command in write attach; do
	step "it changes just before the freeze: $command"
	wait_for "the next second" 5 is_past "$(date +%s)"
	on n1 sh -c 'rm -f /run/at-gate; touch /run/shut'
	on n1 netctl migrate segments n2 >"$TMP/out" 2>&1 &
	migration=$!
	wait_for "the end of pre-copy" 60 on n1 test -e /run/at-gate
	on n2 pkill -STOP criu
	ask $command
	on n2 pkill -CONT criu
	on n1 rm /run/shut
	wait $migration || fail "$(cat "$TMP/out")"
	here=n2 there=n1
	migrate
done
memory_end

# dry_run KIND...: sets $notes and $memory_ms.
dry_run()
{
	segments_begin "$@"
	on n1 netctl migrate segments n2 --dry-run -j >"$TMP/estimate"
	notes=$(jq -r '[.. | .notes? // empty | .[].reason | select(test("during the freeze"))] | join("; ")' "$TMP/estimate")
	memory_ms=$(jq '.. | .estimated_parts? // empty | .memory' "$TMP/estimate")
	echo "$memory_ms ms: $notes"
	memory_end
}

step "a dry run has no note about memory that is tracked"
dry_run crowded
assert_eq "$notes" "" "the notes for a segment with many mappings"
dry_run heap sysv
assert_eq "$notes" "" "the notes"
tracked_ms=$memory_ms

while IFS=: read -r -u 3 kinds note; do
	step "a dry run names and counts: $kinds"
	# shellcheck disable=SC2086
	dry_run $kinds
	assert_match "$notes" "^$note during the freeze$" "the notes"
	((memory_ms > tracked_ms)) || fail "the estimate has $memory_ms ms for the memory, and $tracked_ms ms without it"
done 3<<'END'
memfd:70 MB in memfds [^;]* compared
forked:[0-9]+ MB in processes that [^;]* copied
heap private_file:9[0-9] MB in [^;]* private mappings of files [^;]* copied
heap unmapped:80 MB of shared memory that is unmapped[^;]* copied
unmapped:80 MB of shared memory that is unmapped[^;]* copied
END
