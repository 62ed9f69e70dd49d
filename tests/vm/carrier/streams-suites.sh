#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# parts
# Runs the tests from tests/net for local connections that survive a migration, on nodes where the dynstream
# module relays the streams and provides the TCP bypass. PART=FOLDER/NAME selects another test.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
parts streams/socket-calls relay-unix/pipes

for test in "${PARTS[@]}"; do
	step "$test"
	FULL='' CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/$test.sh"
	on n1 test -e /sys/module/dynstream || fail "$test: n1 did not load the module"
done
