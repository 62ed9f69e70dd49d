#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# parts
# Kills netd at each step of a takeover from n1 to n2. The application must resume with its memory, data and port. netd
# and the supervisor wait at the points of lib/util/fault_point.h, so one takeover covers all steps.
. "${TEST_TOP:?}/tests/net/support/ledger.sh"
parts host leader caller failure
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
LEASE_MS=8000 ledger_cluster
FAULTS=/run/netssi/faults
REPLIES=(takeover-{0..19})
RESTORE=(comparison tasks hand-over)
PROGRAM=(sh -c "redis-server --protected-mode no --save '' & exec /share/ledger $D /share/trace.log")
on n1 mkdir $D

is_up() { wait_get "$1" status '.[0].state' up 20; }
failover() { get n3 'history ledger' '.[] | select(.event == "failover") | .cause + .detail'; }
add_service() { on n1 netctl service add ledger --node n1 --nodes n1,n2 --shadow 500ms --data $D -- "${PROGRAM[@]}"; }

# fail_with_gates POINT...
fail_with_gates()
{
	wait_for "an answer" 20 answers
	cli SET unsaved kept
	shadow_current n3 ledger
	on n2 sh -c "mkdir -p $FAULTS && cd $FAULTS && touch trace ${*/%/.wait}"
	cluster kill n1
}

# Sets $point, which is empty at the end.
waits_or_has_ended()
{
	point=$(on n2 sh -c "cd $FAULTS"' && ls | sed -n "s/.wait$//p" | grep -xFf - -m 1 trace') ||
		on n3 timeout 2 netctl history ledger | has failover
}

# kill_at_each_gate COMMAND: COMMAND prints the nodes whose netd is killed.
kill_at_each_gate()
{
	local point node nodes kills=0

	while wait_for "the next step" 30 waits_or_has_ended; [ -n "$point" ]; do
		nodes=$("$@")
		step "$point: $nodes"
		for node in $nodes; do cluster netd "$node" kill; done
		[[ $point != takeover-* ]] || on n2 rm "$FAULTS/$point.wait"
		for node in $nodes; do cluster netd "$node" start; done
		[[ $point == takeover-* ]] || is_up n2
		on n2 rm -f "$FAULTS/$point.wait"
		kills=$((kills + 1))
	done
	assert_match "$(failover)" 'resumed from the shadow on n2.* up to [0-9.]+ s'
	assert [ $kills -ge 7 ]
	wait_for "the ledger" 20 ledger_runs n2
	wait_for "an answer" 20 answers
	assert_eq "$(cli GET unsaved)" kept
	wait_get n3 'apps ledger' '.[0] | "\(.node) \(.state) \(.pid > 0)"' 'n2 running true'
	wait_get n3 data 'map(select(.state == "current") | .node) | join(" ")' n2
}

part_host()
{
	add_service
	fail_with_gates "${REPLIES[@]}" "${RESTORE[@]}"
	kill_at_each_gate echo n2
}

n3_and_leader() { { echo n3; on n3 timeout 2 netctl -j status | jq -r '.[0].leader // "n3"' || :; } | grep -x 'n[23]' | sort -u | xargs; }

part_leader()
{
	add_service
	fail_with_gates "${REPLIES[@]}" "${RESTORE[@]}"
	kill_at_each_gate n3_and_leader
}

part_caller()
{
	local job status=0

	on n2 ssi-run --job --name ledger --node n1 --nodes n1,n2 --shadow 500ms --data $D -- "${PROGRAM[@]}" </dev/null &
	job=$!
	fail_with_gates "${REPLIES[@]}"
	kill_at_each_gate echo n2
	on n3 netctl signal ledger KILL
	wait $job || status=$?
	assert_eq $status 137
}

part_failure()
{
	step "a restore that fails while netd is down is not repeated without its data"
	add_service
	fail_with_gates comparison
	wait_for "the restore" 30 on n2 grep -qx comparison $FAULTS/trace
	cluster netd n2 kill
	on n2 mv $FAULTS/comparison.wait $FAULTS/comparison
	wait_for "the failure" 10 on n2 test ! -e $FAULTS/comparison
	cluster netd n2 start
	wait_get n3 data 'map("\(.node) \(.state)") | join(", ")' 'n1 unreachable, n2 old' 30
	assert process_is_gone n2 -x ledger
}

"part_${PARTS[0]}"
