#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# Runs the tests of the tracking of data directories on Debian's kernel, and those of the throttle, which needs the
# cgroup2 cpu controller, under systemd.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/lib.sh"
status=0
PLACES='/mnt/ext4 /srv' FULL=0 CLUSTER=$CLUSTER NETDIR=$VMDIR "$TEST_TOP/tests/net/state/data-stream.sh" || status=1
CLUSTER=$CLUSTER NETDIR=$VMDIR "$TEST_TOP/tests/net/migration/progress.sh"
exit $status
