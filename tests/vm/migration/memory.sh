#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# reuses: pair
# Verifies the memory stream on the reference kernel with its CRIU, for an unprivileged user and with hugetlbfs.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
reuse_cluster 2
cp "$TEST_O/bin/changing-memory" "$VMDIR/share/"
on n1 netctl set lease_ms 60000
on n1 netctl set pause_ms 600000
tmpdir
for node in n1 n2; do
	on $node sh -c 'cp -p /share/changing-memory /usr/local/bin/ && sysctl -q vm.nr_hugepages=8'
	at_exit "on $node sysctl -q vm.nr_hugepages=0"
done
free_huge_pages() { on "$1" cat /sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages; }
has_all_huge_pages() { [ "$(free_huge_pages "$1")" = 8 ]; }

memory_begin memory 8 --user nobody --
for activity in 'write discard remap copy files exit' exec fork remove unmap; do
	step "the program changes its memory: $activity"
	ask 'do' "$activity"
	migrate
	streamed
done
memory_end

step "shared memory in hugetlbfs"
HUGE=1 memory_begin huge 8 --
ask 'do' write
for _ in 1 2; do
	migrate
	streamed
	assert_eq "$(free_huge_pages "$here")" 4 "free huge pages on the target"
	wait_for "the source has freed its huge pages" 20 has_all_huge_pages "$there"
done
ask 'do' nothing
migrate
assert_eq "$(result ".frozen_bytes < $((3 << 20))")" true "the huge pages were sent before the freeze"
memory_end
