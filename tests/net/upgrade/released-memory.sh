#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the memory stream in both directions between this release and the previous one, whose receiver can neither
# extend nor move an area, nor protect its parts.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
upgrade n1

program_begin mixed "$TEST_O/bin/split-memory" pieces realloc moving
layout=$(ask layout)
for _ in 1 2 3 4; do
	migrate
	assert_eq "$(result ".memory_stream_bytes > $((16 << 20))")" true "the memory was streamed"
	assert_eq "$(ask layout)" "$layout" "the layout"
done
