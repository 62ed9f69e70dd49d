#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# timeout: 2000
# Generated programs get the same results from their local connections as on plain Linux, while they migrate and their nodes
# change. See tests/local/README.md.
. "${TEST_TOP:?}/tests/net/lib.sh"
export NETD_VERIFY=0
cluster_up
LEASE_MS=10000 cluster_vip
export CLUSTER

# shellcheck disable=SC2086
generate() { "$TEST_TOP/tests/local/main.py" "$@" ${LOCAL_ARGS-}; }
if [ "${SOAK-}" = 1 ]; then
	first=${SEED:-$RANDOM}
	for seed in $(seq "$first" $((first + 4))); do generate --seed "$seed" --minutes 20; done
else
	[ -n "${LOCAL_ARGS-}" ] || generate --shrink 0 --keep-going --replay "$TEST_TOP"/tests/local/cases/*.txt
	# Only the long seeds draw the slow actions, and the features that the cases cover.
	generate --seed "${SEED:-1}" --groups 2 --actions 3 --shrink 60 --skip reboot,off,remove,renamer,shut-both,takeover,within
fi
