#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# Runs tests/net/state/events.sh with CRIU's pre-dumps, which stop and resume the application before the dump.
CLUSTER=$TEST_TOP/tests/vm/cluster
BALLAST_MB=24
rm -rf "$VMDIR"/share/{events.py,log,running,saved}
. "${TEST_TOP:?}/tests/net/state/events.sh"
