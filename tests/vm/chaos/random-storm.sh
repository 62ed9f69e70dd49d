#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# Runs the storm mode of the randomised test (tests/chaos/README.md) with the modules, and with applications that do not
# run as root.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/chaos/lib.sh"
export NETDIR=$VMDIR

chaos 3 storm faults=$((${SOAK:-0} ? 15 : 5)) --rate 0.05 --lease 10 --user nobody --volumes --patience 120 --skip 'pool*,container*'
for node in n1 n2 n3; do
	assert on $node test -d /sys/module/ssi_core
done
