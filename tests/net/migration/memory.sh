#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies the memory stream. A program changes its private and shared memory in ways that a write tracker can miss.
# The target compares every page in the freeze, and the program compares its own memory afterwards.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
mib=$(by_size 8 48 200)
here=n1 there=n2

intact() { assert_match "$(ask check)" '^ok [0-9]+$' "the program's memory"; }
result() { jq -r ".[0] | $1" "$TMP/moved"; }
migrate()
{
	local was=$here
	on n1 netctl migrate "$asked" $there -j >"$TMP/moved"
	here=$there there=$was
	jq -c '.[0] | {rounds, rounds_end, bytes, memory_stream_bytes, frozen_bytes, frozen_ms, total_ms}' "$TMP/moved"
	intact
}
streamed() { assert_eq "$(result ".memory_stream_bytes > $((2 * mib << 20))")" true "the memory was streamed"; }
mappings() { on $here sh -c 'for p in $(pgrep changing-memory); do grep -c "^[12]0000[0-9a-f]\{7\}-" /proc/$p/maps; done | sort -u'; }
locked_kb() { on $here sh -c 'for p in $(pgrep changing-memory); do grep VmLck /proc/$p/status; done' | awk '{ n += $2 } END { print n }'; }
trackers() { on "$1" sh -c 'pgrep -c ssi-tracker || :'; }
no_tracker() { [ "$(trackers "$1")" = 0 ]; }

user=root # another user's program can migrate only if root has CAP_SYS_RESOURCE
! on n1 capsh --has-p=cap_sys_resource 2>/dev/null || user=nobody
on n1 ssi-run --detach --name memory --user $user -- changing-memory 7000 "$mib"
wait_get n1 'ports :7000' length 1 60
talk_to memory 7000
intact

step "the large mappings of the user $user bypass the images"
ask 'do' write
migrate
streamed
assert_eq "$(result ".frozen_bytes < $((mib << 20))")" true "less than one mapping was sent in the freeze"
assert_eq "$(mappings)" 0 "mappings left over from the restore"
assert_eq "$(locked_kb)" 4096 "locked memory"
wait_for "the tracker has exited" 10 no_tracker n1

# Each of these makes the tracker compare all shared memory, which would hide the others' faults.
activities=('write discard remap copy memfd exit' 'fork' 'remove')
! full || activities+=(exec unmap 'write discard remap copy fork remove memfd unmap')
for activity in "${activities[@]}"; do
	step "the program changes its memory: $activity"
	ask 'do' "$activity"
	migrate
	streamed
done

step "the setting memory selects CRIU's own path"
ask 'do' write
on n1 netctl set memory criu
wait_get $here set '.[] | select(.key == "memory").value' criu
migrate
assert_eq "$(result .memory_stream_bytes)" null "bytes in the memory stream"
