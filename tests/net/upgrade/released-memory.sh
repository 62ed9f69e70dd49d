#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verifies the memory stream in both directions between this release and the previous one, and with waiting supervisors
# of releases 0.3 and 0.4. That of release 0.3 can neither extend nor move an area, nor protect its parts.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
parts release-0.3 release-0.4 released
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
release=${PARTS[0]}
start_with_release "$release"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# The tracker of release 0.4 can split a growing mapping. realloc() survives the failure of mremap(), but `moving` does not.
source_is_0_4() { [ "$release $here" = "release-0.4 n1" ]; }

travels()
{
	local layout
	layout=$(ask layout)
	for _ in 1 2 3 4; do
		assert_eq "$(ask "$(source_is_0_4 && echo hold || echo grow)")" ok "the program's memory"
		migrate
		assert_eq "$(result ".memory_stream_bytes > $((16 << 20))")" true "the memory was streamed"
		assert_eq "$(result .memory_lanes)" null "the lanes"
		assert_eq "$(ask layout)" "$layout" "the layout"
	done
	memory_end
}

# to_waiting_supervisor ARG...
to_waiting_supervisor()
{
	cp "$TEST_O/bin/split-memory" "$NETDIR/share"
	on n1 ssi-run --name waiting /share/split-memory 7000 "$@" </dev/null &
	wait_get n1 'ports :7000' length 1 60
	upgrade_to_previous "$release" n1 n2
	upgrade n2

	step "this release sends to a waiting supervisor of $release"
	here=n1 there=n2
	talk_to waiting 7000
	travels
}

case $release in
release-0.[34]) to_waiting_supervisor pieces realloc moving ;;
released)
	step "this release and the previous one send to each other"
	upgrade n2
	program_begin mixed "$TEST_O/bin/split-memory" pieces realloc moving
	travels
	;;
esac
