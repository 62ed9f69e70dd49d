#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# Runs tests/net/files/undeclared.sh on a kernel that is known to load the probe for deletions, renames and links.
PROBED=1 CLUSTER=${TEST_TOP:?}/tests/vm/cluster NETDIR=$VMDIR exec "$TEST_TOP/tests/net/files/undeclared.sh"
