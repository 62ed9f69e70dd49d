#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# With random kills, pauses, partitions, power cuts and full disks during migrations, nothing runs twice, no
# acknowledged write is lost and nothing leaks. See tests/chaos/README.md.
. "${TEST_TOP:?}/tests/chaos/lib.sh"

[ "${SOAK-}" = 1 ] && faults=500 || faults=50
chaos 4 storm faults=$faults --lease 2 --expiry
