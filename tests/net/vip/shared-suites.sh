#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Run the VIP, port, load-balancing and migration tests again with their first VIP in the mode `shared`. Set
# SUITES="ports/redis ..." to select other tests.
. "${TEST_TOP:?}/tests/lib.sh"

# shellcheck disable=SC2086
parts ${SUITES:-vip/repair ports/ephemeral ports/migrated-ephemeral vip/mtu vip/firewall ports/redis balancing/basic balancing/manual-backends
	balancing/migrate-backend ports/socket-calls ports/loopback-listener ports/pin-host-server ports/closed-listener ports/listen-race ports/start-under-clients ports/pin-ranges membership/netd-restart membership/node-failure membership/cleanup migration/basic
	migration-faults/faults connections/udp connections/outgoing connections/ipv6 migration/drain checkpoint/basic connections/closed-connections connections/queued-data}
for test in "${PARTS[@]}"; do
	step "$test"
	FULL='' VIP_MODE=shared TEST_VARIANT=shared "$TEST_TOP/tests/net/$test.sh"
	cat "$TEST_O/net/${test/\//-}-shared"/log/*/netd.log | lacks 'is the director of 10.77.0.100$' || fail "$test had a director"
done
