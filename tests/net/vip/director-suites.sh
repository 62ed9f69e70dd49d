#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Run the VIP, port, load-balancing and migration tests again on a switch that does not flood, which forces
# director mode. Tests that inspect the shared MAC are omitted. Set SUITES="ports/redis ..." to select other
# tests.
. "${TEST_TOP:?}/tests/lib.sh"

# shellcheck disable=SC2086
parts ${SUITES:-vip/repair vip/cannot-expose ports/ephemeral ports/migrated-ephemeral vip/mtu vip/firewall ports/redis balancing/basic balancing/manual-backends
	balancing/migrate-backend ports/socket-calls ports/loopback-listener ports/pin-host-server ports/closed-listener ports/listen-race ports/start-under-clients ports/pin-ranges membership/netd-restart membership/node-failure membership/cleanup migration/basic
	migration-faults/faults connections/udp connections/outgoing connections/ipv6 migration/drain checkpoint/basic connections/closed-connections connections/queued-data}
for test in "${PARTS[@]}"; do
	step "$test"
	FULL='' FLOOD=0 TEST_VARIANT=director "$TEST_TOP/tests/net/$test.sh"
	cat "$TEST_O/net/${test/\//-}-director"/log/*/netd.log | has 'is the director of' || fail "$test had no director"
done
