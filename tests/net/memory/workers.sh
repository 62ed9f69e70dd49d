#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# parts
# Worker processes are forked from their restored parent with their state, and CRIU migrates the other children.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/workers.sh"
if full; then parts states sharing segment churn restless; else parts states; fi
cluster_up 2
cluster_vip 2
long_lease
tmpdir

QUALIFYING=(plain memory overlapping stack writer files events numbers signals attributes dontfork)
declare -A REASONS=([threads]='several threads' [lock]='file lock' [deleted]='deleted' [unix]='socket'
	[busy_pipe]='pipe that is in use' [own_shared]='shared memory' [fired]='epoll entry' [watched]='is named by'
	[own_signal]='unusual descriptor' [socket_signal]='unusual descriptor' [pipe_owner]='unusual descriptor' [busy_polling]='unusual descriptor')

states()
{
	local i kind
	step "children with every kind of state take their paths"
	workers_begin -- exec exec plain
	client open "${QUALIFYING[@]}" "${!REASONS[@]}" watcher
	assert_match "$(on n1 netctl migrate workers n2 --dry-run)" "processes: $((${#QUALIFYING[@]} + 3)) forked from their parents, $((${#REASONS[@]} + 2)) by CRIU"
	for ((i = $(by_size 1 3 3); i; i--)); do
		migrate
		assert_eq "$(result '.workers | "\(.forked) \(.criu)"')" "$((${#QUALIFYING[@]} + 3)) $((${#REASONS[@]} + 2))"
		for kind in "${!REASONS[@]}"; do
			result '.workers.reasons[].reason' | has "${REASONS[$kind]}"
		done
		client check
	done
	full || { workers_end; return; }

	step "the setting leaves all of them to CRIU, and they qualify again afterwards"
	on n1 netctl set workers criu
	migrate
	assert_match "$(result '.workers | "\(.forked) \(.why)"')" '^0 the setting'
	on n1 netctl set workers auto
	migrate
	assert_eq "$(result .workers.forked)" $((${#QUALIFYING[@]} + 3))
	client check

	step "if the target cannot fork a worker, CRIU migrates it in another attempt"
	client open scattered # the long script of this worker does not fit into the parent's address space
	on "$here" sh -c 'prlimit --as=$(($(ps -o vsz= $0) * 1024 + 400000)): --pid $0' "$(on "$here" pgrep -o -f '^python3 /share/workers.py')"
	migrate
	assert_match "$(result '.workers | "\(.forked) \(.why)"')" '^0 an earlier attempt'
	client check
	workers_end
}

anonymous_kb() { on "$here" sh -c 'for p in $(pgrep -f "^python3 /share/workers.py"); do cat /proc/$p/smaps_rollup; done' | awk '/^Pss_Anon/ { n += $2 } END { print n }'; }

sharing()
{
	local i before first
	step "the application needs no more memory after its migrations"
	workers_begin -- plain plain plain plain plain plain plain plain
	client open plain
	before=$(anonymous_kb)
	migrate
	first=$(anonymous_kb)
	for ((i = $(by_size 3 10 100); i > 1; i--)); do migrate; done
	echo "$before kB became $first kB, and then $(anonymous_kb) kB"
	assert [ "$first" -le $((before + 2048)) ] # the parent's memory may get a huge page
	assert [ "$(anonymous_kb)" -le $((first * 101 / 100)) ]
	client check
	workers_end
}

segment()
{
	step "pre-copy has a round for the comparison that follows the first copy of a large segment"
	# shellcheck disable=SC2046
	workers_begin WORKERS_SHARED_MB=512 -- $(yes plain | head -n 40)
	migrate
	assert [ "$(result .compared_bytes)" -lt $((128 << 20)) ]
	assert [ "$(result .rounds)" -ge 3 ] # the freeze is one of them
	client check
	workers_end
	step "a small segment with many mappings is compared instead of tracked"
	local without
	without=$(result .compared_bytes)
	# shellcheck disable=SC2046
	workers_begin WORKERS_SHARED_MB=40 -- $(yes plain | head -n 40)
	migrate
	assert [ "$(result .compared_bytes)" -gt $((without + (20 << 20))) ]
	client check
	workers_end
}

churn()
{
	local i children compared
	for children in $(by_size 40 '8 140' '8 140 1400'); do
		step "shared memory is not compared with $children children, while others begin and end"
		# shellcheck disable=SC2046
		workers_begin WORKERS_SHARED_MB=$((children + 128)) -- $(yes plain | head -n "$children")
		client churn 20
		compared=()
		for i in 1 2 3; do
			migrate
			compared+=("$(result "(.compared_bytes - .workers.forked * (2 * pow(2; 20))) < 64 * pow(2; 20)")")
		done
		client settle
		assert_match "${compared[*]}" 'true.*true' # a child can still end before the tracker has found it
		workers_end
	done
}

restless()
{
	local i forked=0
	step "no child is lost or doubled while they exit, fork and signal each other"
	workers_begin -- plain plain plain plain
	client open receiver sender forker writer
	client churn 50
	for ((i = $(by_size 3 20 200); i; i--)); do
		migrate
		forked=$((forked + ($(result .workers.forked) >= 6)))
		client check
	done
	client settle
	assert [ $forked -ge $(($(by_size 3 20 200) / 2)) ]
	workers_end
}

for part in "${PARTS[@]}"; do
	"$part"
done
