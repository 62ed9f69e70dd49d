#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# With random kills, pauses, partitions, power cuts, clock steps and full disks during migrations, nothing runs twice, no
# acknowledged write is lost and nothing leaks. See tests/chaos/README.md.
. "${TEST_TOP:?}/tests/chaos/lib.sh"

if [ "${SOAK-}" = 1 ]; then
	chaos_shards 3 4 storm faults=500 --lease 2 --expiry
else
	chaos 4 storm faults=10 --lease 2 --expiry
fi
