#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# Tests of connections that follow their application, from tests/net, on nodes that have the module dynstream: it carries them, and
# short-circuits TCP. SUITES="59-pipes ..." for others.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=${VMDIR:-$TEST_O/vm}
at_exit 'for node in n1 n2 n3; do cluster start $node; on $node rm -f /etc/netssi/netd.conf; done'

for test in ${SUITES:-59-streams-calls 59-pipes}; do
	step "$test"
	FULL='' CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/$test.sh"
	on n1 test -e /sys/module/dynstream || fail "$test: n1 did without the module"
done
