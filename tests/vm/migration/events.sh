#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# reuses: pair
# Runs tests/net/state/events.sh with CRIU's pre-dumps, which stop and resume the application before the dump.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
# The default timers would occupy an emulated CPU. A dump takes seconds there, so slower ones also expire during it.
BALLAST_MB=24 TIMER_STEP_MS=20 "$TEST_TOP/tests/net/state/events.sh"
