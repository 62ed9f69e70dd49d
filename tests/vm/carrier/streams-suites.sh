#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# Runs the tests from tests/net for local connections that survive a migration, on nodes where the dynstream
# module relays the streams and provides the TCP bypass. SUITES="streams/pipes ..." selects other tests.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
at_exit 'for node in n1 n2 n3; do cluster start $node; on $node rm -f /etc/netssi/netd.conf; done'

for test in ${SUITES:-streams/socket-calls streams/pipes}; do
	step "$test"
	FULL='' CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/$test.sh"
	on n1 test -e /sys/module/dynstream || fail "$test: n1 did not load the module"
done
