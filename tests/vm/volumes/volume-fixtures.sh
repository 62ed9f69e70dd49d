#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# timeout: 1200
# The volume that each release has stored opens whole, on either copy. See tests/fixtures/README.md.
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
. "$TEST_TOP/tests/fixtures/lib.sh"
tmpdir

for release in $(releases_with volume.tar.xz); do
	step "the nodes start with the disks of release $release"
	tar -C "$TMP" -xf "$FIXTURES/$release/volume.tar.xz"
	for node in n1 n2; do
		cluster kill $node
		cp --sparse=always "$TMP/$node" "$VMDIR/$node/disk"
	done
	for node in n1 n2; do power_on $node; done
	all_up n1
	wait_healthy stored
	on n1 netctl volume verify stored
	wait_volume stored '.verification | "\(.results > 0) \(.repaired_bytes)"' 'true 0'
	wait_volume stored '.copies | all(.synchronous)' true
	for node in n2 n1; do
		assert_eq "$(on $node ssi-run --volume stored:/srv/stored cksum /srv/stored/file </dev/null)" "$(seq 50000 | cksum) /srv/stored/file"
		wait_healthy stored
	done
done
