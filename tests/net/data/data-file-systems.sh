#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the tracking of data directories on XFS and Btrfs, as data-stream.sh does on ext4. The checking mode compares
# the two copies in each migration.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
. "$TEST_TOP/tests/net/support/data_stream.sh"
layer btrfs-progs xfsprogs
cluster_up 2
data_stream_begin
cluster_vip 2
long_lease
tmpdir

for place in /mnt/xfs /mnt/btrfs; do
	step "$place: system calls and the writes through a mapping are tracked, so the freeze reads nothing"
	for kind in ranges database; do
		migrate_tracked $place $kind
		result '.data_compared_bytes == 0 and .data_examined == 0'
	done

	step "$place: mappings that become writable during the migration are compared"
	migrate_tracked $place mappings
	result '.data_compared_bytes <= 900000 and .data_examined == 0'
done
