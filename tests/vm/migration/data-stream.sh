#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# parts
# Runs the tests of the tracking of data directories on Debian's kernel, and those of the throttle, which needs the
# cgroup2 cpu controller, under systemd.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/lib.sh"
parts tracking throttle
export CLUSTER NETDIR=$VMDIR

tracking() { PLACES='/mnt/ext4 /srv' FULL=0 "$TEST_TOP/tests/net/data/data-stream.sh"; }
throttle() { "$TEST_TOP/tests/net/migration/progress.sh"; }
for part in "${PARTS[@]}"; do
	$part
done
