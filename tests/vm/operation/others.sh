#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies that, on a kernel with the BPF LSM, local users of a node cannot connect to a localhost server
# that has migrated there from another home node.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
export NETDIR=$VMDIR
GUARDED=1 TO="n2 n1" CLUSTER=$CLUSTER "$TEST_TOP/tests/net/streams/other-programs.sh"
for node in n1 n2; do
	on $node sh -c 'rm -f /etc/netssi/netd.conf; sync'
done
