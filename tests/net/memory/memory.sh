#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies the memory stream. A program changes its private and shared memory in ways that a write tracker can miss.
# The target compares every page in the freeze, and the program compares its own memory afterwards.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

of_all() { on "$here" sh -c 'for p in $(pgrep changing-memory); do cat /proc/$p/$1; done' sh "$1"; }

user=nobody
step "the large mappings of the user $user bypass the images"
memory_begin memory "$(by_size 8 48 200)" --user $user --
ask 'do' write
migrate
streamed
of_all maps | lacks '^3000[0-9a-f]\{8\}-' || fail "mappings of the restore are left"
assert_eq "$(of_all status | awk '/^VmLck/ { n += $2 } END { print n }')" 4096 "locked memory in kB"
wait_for "the tracker has exited" 10 no_tracker n1

step "the freeze includes only a part of the memory"
ask 'do' nothing
migrate
assert_eq "$(result ".frozen_bytes < $((3 << 20))")" true "less than the smallest segment was sent in the freeze"
assert_eq "$(result ".compared_bytes < $((16 << 20))")" true "only the three named segments were compared in the freeze"

# Most of these make the tracker compare all shared memory, which would hide the faults of the others.
activities=('write discard remap copy files exit' fork remove)
! full || activities+=(exec unmap 'write discard remap copy fork remove files unmap')
for activity in "${activities[@]}"; do
	step "the program changes its memory: $activity"
	ask 'do' "$activity"
	migrate
done

full || exit 0

step "a device writes to pages that are already protected"
on n1 install -o $user -m 600 /dev/null /share/changing-memory.disk
ask 'do' direct
for _ in 1 2 3 4; do
	migrate
done

step "the setting memory selects CRIU's own path"
ask 'do' write
use_path criu
migrate
assert_eq "$(result .memory_stream_bytes)" null "bytes in the memory stream"
on n1 netctl set memory auto
memory_end

step "a program that stays on one CPU reads the right CPU number"
# The library puts the rseq area in a mapping that is large enough to be tracked.
echo '__thread char large[1 << 20];' | gcc -shared -fPIC -xc - -o "$NETDIR/share/tls.so"
memory_begin pinned 8 -- taskset -c 0 env LD_PRELOAD=/share/tls.so
for _ in 1 2 3 4 5 6 7 8; do
	migrate
done
memory_end

# CRIU creates these processes through helpers, which must pass the memory on.
for parents in 'setsid sh -c "$0 $* &"; sleep infinity' 'setsid sh -c "($0 $* &); sleep infinity"'; do
	step "an orphan: $parents"
	memory_begin orphan 8 -- sh -c "$parents"
	ask 'do' write
	migrate
	streamed
	memory_end
done

step "a foreground supervisor gets its application back and migrates it again"
here=n1 there=n2 mib=8
on n1 ssi-run --name front changing-memory 7000 $mib </dev/null &
wait_get n1 'ports :7000' length 1 60
talk_to front 7000
ask 'do' write
for _ in 1 2 3; do
	migrate
	streamed
done
memory_end

step "together with a data directory"
on n1 sh -c 'mkdir /var/lib/memory; head -c 8M /dev/urandom >/var/lib/memory/file'
memory_begin data 8 --data /var/lib/memory --
ask 'do' write
sum=$(on n1 md5sum /var/lib/memory/file)
migrate
streamed
assert_eq "$(on n2 md5sum /var/lib/memory/file)" "$sum"
memory_end
