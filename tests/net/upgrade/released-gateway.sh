#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# An upgraded node detaches the XDP program of the previous release and tests the gateway. A coordinator of that
# release does not return the VIP to the shared MAC.
. "${TEST_TOP:?}/tests/net/support/gateways.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
cluster_up
cluster_vip
long_lease
tmpdir
gateway 1
for node in n1 n2 n3; do on $node ip route add default via 10.77.0.201; done
sends_only_to 1 n1
redis n2
assert_match "$(on n3 ip link show eth0)" prog/xdp

upgrade n3
on n3 ip link show eth0 | lacks prog/xdp || fail "the XDP program has stayed"
wait_get n1 vips '.[0].way' front
reaches() { behind 1 timeout 2 redis-cli -h $VIP PING | has PONG; }
wait_for "an answer behind the gateway" 5 reaches

step "the director stays for five of the coordinator's rounds"
on n3 timeout 60 tcpdump -qni eth0 -c 100 ether proto 0x88b5 and ether src "$(mac_of n1)" >/dev/null
assert_match "$(way_of $VIP)" '^front: the gateway 10.77.0.201 .* n3$'
assert_eq "$(cluster log n1 | grep -c 'uses the shared MAC')" 1 "changes to the shared MAC"
