# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
#   chaos NODES ARGUMENT...    form a cluster and run main.py on it. SEED selects the seed, and CHAOS adds
#                              arguments. Later goals and options override earlier ones.
. "${TEST_TOP:?}/tests/net/lib.sh"

chaos()
{
	local nodes=$1
	shift
	# A migration walks the whole table several times, and the host's table is sized for all of its memory.
	TCP_HASH=4096 cluster_up "$nodes"
	cluster_vip "$nodes"
	set -f
	# shellcheck disable=SC2086
	CLUSTER=$CLUSTER "$TEST_TOP/tests/chaos/main.py" "$@" --nodes "$nodes" --seed "${SEED:-1}" ${CHAOS-}
}
