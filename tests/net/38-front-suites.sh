#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Run the VIP, port, load-balancing and migration tests again on a switch that does not flood, which forces
# director mode. Tests that inspect the shared MAC are omitted. Set SUITES="30-redis ..." to select other
# tests.
. "${TEST_TOP:?}/tests/lib.sh"

failed=()
for test in ${SUITES:-21-repair 22-refusal 26-source-ports 26-moved-ports 27-mtu 29-firewall 30-redis 31-shared-port 31-shared-given
	31-shared-moves 32-calls 33-local 34-pin 35-left 35-race 36-open 37-pins 40-netd-restart 41-node-death 44-cleanup 50-move
	52-move-faults 53-udp 55-calls-move 55-move-ipv6 57-drain 58-checkpoint 59-closed 59-queued}; do
	step "$test"
	FULL='' FLOOD=0 "$TEST_TOP/tests/net/$test.sh" || failed+=("$test")
	cat "$TEST_O/net/$test"/log/*/netd.log | has 'is the director of' || failed+=("$test had no front")
done
assert_eq "${failed[*]}" "" "what failed"
