#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3000
# alone
# parts
# A week on a site with real servers, in each mode of a VIP. See tests/week/README.md.
. "${TEST_TOP:?}/tests/net/support/site.sh"
if full; then parts shared front tunnel routed upgrade; else parts front; fi
[ ${#PARTS[@]} = 1 ] || fail "choose one part with PART="
. "$TEST_TOP/tests/week/lib.sh"
. "$TEST_TOP/tests/net/support/bgp.sh"
. "$TEST_TOP/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/releases.sh"

[ "${PARTS[0]}" != upgrade ] || start_with_release released
week_files "${PARTS[0]/upgrade/auto}" "$own_layer"
[ "$mode" != routed ] || bgp_node_config bird.conf 'from "eth0"' 10.77.0.25{1,2} fd77::25{1,2} | add_file /etc/site/bird.conf

export DISKS=1 LAYER=$own_layer:$LAYER TCP_HASH=4096
site_up 5
for node in n{1..5}; do
	booted "$node"
	on "$node" nft -f /etc/nftables.conf
done
on client ip route add default via 10.77.0.251
if [ "$mode" = routed ]; then
	for router in 1 2; do
		bgp_router_config $router 10.77.0.{1..5} fd77::{1..5} >"$NETDIR/share/r$router.conf"
		# A router that has just lost its BGP sessions would return packets to the ISP, and that loop fails clients at once.
		for network in "${VIP%.*}.0/24" "${VIP6%:*}:/64"; do at r$router ip route add blackhole "$network"; done
		at r$router chrt -r 1 bird -c /share/r$router.conf -s /run/r$router.ctl
	done
fi
LEASE_MS=4000 NETD_VERIFY=0 cluster_form 5
week_stack -e 's/mosquitto/& --no-data/' # this broker stores no messages
# shellcheck disable=SC2046
week_run $(by_size '--minutes 3 --events 16 --skip rebuild' '--minutes 3' '--minutes 30')
