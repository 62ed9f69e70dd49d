#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# reuses: pair
# Runs tests/net/state/events.sh with CRIU's pre-dumps, which stop and resume the application before the dump.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
BALLAST_MB=24 "$TEST_TOP/tests/net/state/events.sh"
