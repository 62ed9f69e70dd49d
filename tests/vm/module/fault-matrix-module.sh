#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# Runs the fault matrix with ssi_core, which holds the packets and migrates the connections. `make soak`
# runs every case, and check-full those that kill netd or CRIU, or cut the link of the target.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
cluster_up
for node in n1 n2 n3; do
	on $node modprobe ssi_core
done
on client sh -c 'cd /usr/local/bin; cat >count-client; chmod 755 count-client' <"$TEST_O/bin/count-client"
# Every frame reaches all guests, so higher rates would saturate the emulated CPUs.
export INTERVAL_MS=700 SILENCE_MS=120000 CROWD_RATE=3 GATE_POLL=0.4
[ "${SOAK-}" = 1 ] || : "${CASES:=$(printf '%s\n' {prepared,image-complete}\ {kill-netd\ n{1,3},kill-criu\ n1,cut\ n3} 'image-complete kill-criu n3')}"
CASES=${CASES-} BY=ssi_core CROWD=32 CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/migration-faults/fault-matrix.sh"
