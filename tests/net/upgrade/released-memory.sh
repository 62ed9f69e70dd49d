#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the memory stream in both directions between this release and the previous one, and with a waiting
# supervisor of release 0.3, which can neither extend nor move an area, nor protect its parts.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
start_with_release release-0.3
need_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir

travels()
{
	local layout
	layout=$(ask layout)
	for _ in 1 2 3 4; do
		migrate
		assert_eq "$(result ".memory_stream_bytes > $((16 << 20))")" true "the memory was streamed"
		assert_eq "$(ask layout)" "$layout" "the layout"
	done
	memory_end
}

cp "$TEST_O/bin/split-memory" "$NETDIR/share"
on n1 ssi-run --name waiting /share/split-memory 7000 pieces realloc moving </dev/null &
wait_get n1 'ports :7000' length 1 60
for node in n1 n2; do upgrade $node released; done
upgrade n2

step "this release sends to a waiting supervisor of release 0.3"
here=n1 there=n2
talk_to waiting 7000
travels

step "this release and the previous one send to each other"
# The tracker of release 0.4 can split a growing mapping. realloc() survives the failure of mremap(), but `moving` does not.
program_begin mixed "$TEST_O/bin/split-memory" pieces realloc
travels
