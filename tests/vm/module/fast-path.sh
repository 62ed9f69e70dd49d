#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# nodes: 2
# Runs the test of the fast path for TCP connections with Debian's kernel and CRIU, without ssi_core.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
cluster_up 2
for node in n1 n2; do
	at_exit "on $node sh -c 'rm -f /etc/modprobe.d/no-ssi.conf /etc/netssi/netd.conf; sync'"
	cluster netd $node stop
	on $node sh -c 'mkdir -p /etc/modprobe.d; echo "install ssi_core /bin/false" >/etc/modprobe.d/no-ssi.conf
		[ ! -d /sys/module/ssi_core ] || { ip link del ssi-hold 2>/dev/null; rmmod ssi_core; }'
	cluster netd $node start
done
FULL=1 N=300 CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/connections/fast-path.sh"
