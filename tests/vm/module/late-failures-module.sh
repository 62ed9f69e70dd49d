#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# nodes: 2
# Runs the test of late failures with ssi_core. `make soak` makes every step fail, and check-full those after which the
# module's connections are active: before, in and after CRIU's last stage.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
cluster_up 2
for node in n1 n2; do
	on $node modprobe ssi_core
done
export INTERVAL_MS=700 # a higher rate would saturate the emulated CPUs
[ "${SOAK-}" = 1 ] || : "${STEPS:=switchover completion activation}"
STEPS=${STEPS-} PART=criu BY=ssi_core FULL=1 CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/migration-faults/late-failures.sh"
