# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
#   chaos NODES ARGUMENT...    form a cluster and run main.py on it. SEED selects the seed, and CHAOS adds
#                              arguments. Later goals and options override earlier ones.
#   chaos_shards N NODES ARGUMENT...
#                              the same on N clusters at once, which divide the goals. SHARDS overrides N.
. "${TEST_TOP:?}/tests/net/lib.sh"

chaos()
{
	local nodes=$1 clocks=0
	shift
	[ "$1" != storm ] || clocks=1
	# A migration walks the whole table several times, and the host's table is sized for all of its memory.
	MEMORY_LANES=${MEMORY_LANES:-3} CLOCKS=$clocks TCP_HASH=4096 cluster_up "$nodes"
	cluster_vip "$nodes"
	set -f
	# shellcheck disable=SC2086
	CLUSTER=$CLUSTER "$TEST_TOP/tests/chaos/main.py" "$@" --nodes "$nodes" --seed "${SEED:-1}" ${CHAOS-}
}

# A subshell does not inherit the trap that shuts its cluster down.
chaos_shard()
{
	TEST_NAME+=-$1
	trap _ended EXIT
	chaos "${@:3}" --shard "$1" --shards "$2"
}

chaos_shards()
{
	local shards=${SHARDS:-$1} pids=() failed=0 i
	shift
	for ((i = 1; i <= shards; i++)); do
		chaos_shard $i "$shards" "$@" &
		pids+=($!)
	done
	for i in "${pids[@]}"; do
		wait "$i" || failed=$((failed + 1))
	done
	[ $failed = 0 ] || fail "$failed of $shards shards have failed"
	for ((i = 1; i <= shards; i++)); do
		cat "$TEST_O/net/$TEST_NAME-$i/counts"
	done | tr ' ' '\n' | awk -F= '{ sum[$1] += $2 } END { for (name in sum) print name "=" sum[name] }' | sort | xargs echo total:
}
