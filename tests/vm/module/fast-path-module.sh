#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# nodes: 2
# Runs the test of the fast path for TCP connections with ssi_core, which exports and imports them.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
cluster_up 2
for node in n1 n2; do
	at_exit "on $node sh -c 'rm -f /etc/netssi/netd.conf; sync'"
	on $node modprobe ssi_core
done
BY=ssi_core FULL=1 N=300 CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/connections/fast-path.sh"
