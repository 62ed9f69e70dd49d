#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# Runs the calm mode of the randomised test (tests/chaos/README.md) with the modules, and with applications that do not
# run as root.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/chaos/lib.sh"
export NETDIR=$VMDIR

# At the full rate, the clients alone saturate the emulated CPUs, and a freeze takes up to 17 s.
# So do the heartbeats of a load-balanced port. Importing the container's image takes a minute.
chaos 3 calm migrations=$((${SOAK:-0} ? 100 : 30)) --rate 0.05 --lease 30 --user nobody --volumes --patience 120 --skip 'pool*,container*'
for node in n1 n2 n3; do
	assert on $node test -d /sys/module/ssi_core
done
