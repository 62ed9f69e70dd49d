#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Resets a single one of four lanes at each step of a migration. The migration must roll back without waiting for a
# timeout, although only the source or only the target learns of the reset.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
. "$TEST_TOP/tests/net/support/memory_steps.sh"
MEMORY_LANES=4 cluster_up 3
gate_criu n1
gate_criu n2
cluster_vip
on n1 netctl set lease_ms 30000
tmpdir
memory_begin memory 8 --
ask 'do' write

# The tracker's fds are in the order of the lanes.
lane_port() { lanes n1 | sed -E 's/^[^:]*:([0-9]+) .*fd=([0-9]+).*/\2 \1/' | sort -n | sed -n "$(($1 + 1))s/.* //p" | grep .; }

# reset_lane NODE LANE
reset_lane()
{
	local port
	wait_for "the lanes" 60 lane_port 3
	port=$(lane_port "$2")
	on "$1" nft "table inet lane { chain out { type filter hook output priority 0; tcp sport $port drop; tcp dport $port drop; }; }"
	on "$1" ss -HKtn "sport = :$port or dport = :$port" | has ":$port"
}

for at in handshake pre-copy ready plan last-round; do
	for end in 'n1 3' 'n2 0'; do
		read -r node lane <<<"$end"
		step "$at: lane $lane is reset on $node"
		migrate_until $at
		reset_lane "$node" "$lane"
		on n2 rm -f /run/shut
		on n1 pkill -CONT ssi-tracker || :
		rolls_back "a lane broke"
		on "$node" nft delete table inet lane
	done
done

step "the next migration succeeds"
migrate
streamed
assert_eq "$(result .memory_lanes)" 4
