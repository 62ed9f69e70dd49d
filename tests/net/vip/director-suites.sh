#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Run the VIP, port, load-balancing and migration tests again on a switch that does not flood, which forces
# director mode. Tests that inspect the shared MAC are omitted. Set SUITES="ports/redis ..." to select other
# tests.
. "${TEST_TOP:?}/tests/lib.sh"

failed=()
for test in ${SUITES:-vip/repair vip/cannot-expose ports/ephemeral ports/migrated-ephemeral vip/mtu vip/firewall ports/redis balancing/basic balancing/manual-backends
	balancing/migrate-backend ports/socket-calls ports/loopback-listener ports/pin-host-server ports/closed-listener ports/listen-race ports/start-under-clients ports/pin-ranges membership/netd-restart membership/node-failure membership/cleanup migration/basic
	migration/faults migration/udp migration/outgoing migration/ipv6 migration/drain checkpoint/basic state/closed-connections state/queued-data}; do
	step "$test"
	FULL='' FLOOD=0 "$TEST_TOP/tests/net/$test.sh" || failed+=("$test")
	cat "$TEST_O/net/${test/\//-}"/log/*/netd.log | has 'is the director of' || failed+=("$test had no director")
done
assert_eq "${failed[*]}" "" "what failed"
