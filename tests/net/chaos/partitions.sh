#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# In partitions of random length, no two instances run, and every application that is not replaced keeps its memory.
# See tests/chaos/README.md.
. "${TEST_TOP:?}/tests/chaos/lib.sh"

chaos_shards "$(by_size 1 1 4)" 3 partitions partitions="$(by_size 5 20 200)" --lease 2 --rate 0.1 \
	--only 'udp,echo*,store*,checked*,shadowed*'
