#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Verifies that real servers migrate repeatedly while their packages are upgraded to a different version on
# each node.
MOVES=9 UPGRADES=1 PROGRAMS="${PROGRAMS:-redis nginx python}" exec "${TEST_TOP:?}/tests/net/servers/common.sh"
