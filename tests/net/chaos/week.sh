#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 3000
# alone
# parts
# A week on a site with real servers, in each mode of a VIP. See tests/week/README.md.
. "${TEST_TOP:?}/tests/net/support/site.sh"
if full; then parts shared front tunnel routed upgrade; else parts front; fi
[ ${#PARTS[@]} = 1 ] || fail "choose one part with PART="
layer bird2 dovecot-imapd gunicorn mosquitto openssl postgresql python3-psycopg2
. "$TEST_TOP/tests/net/support/bgp.sh"
. "$TEST_TOP/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/images/build.sh"

mode=${PARTS[0]/upgrade/auto} private=10.77.0.101 prefix=24 prefix6=64
[ "${PARTS[0]}" != upgrade ] || start_with_release released
[ "$mode" != routed ] || VIP=203.0.113.10 VIP6=2001:db8:f::10 private=203.0.113.11 prefix=32 prefix6=128
localize() { sed -e "s/192.0.2.100/$VIP/; s/2001:db8::100/$VIP6/; s/192.0.2.101/$private/" "$@"; }

cp -r "$TEST_TOP/tests/week/root/." "$own_layer"
chmod -R a+rX "$own_layer"
localize -i "$own_layer/etc/nginx/nginx.conf"
{
	echo flush ruleset
	site_firewall
	echo "add rule inet filter input ip daddr $private accept; add rule inet filter input th dport { 179, 3784 } accept"
} | add_file /etc/nftables.conf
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
		at r$router chrt -r 1 bird -c /share/r$router.conf -s /run/r$router.ctl
	done
fi
LEASE_MS=4000 NETD_VERIFY=0 cluster_form 5
image_busybox "$NETDIR/share"
cp -r "$TEST_TOP/tests/chaos/remote" "$NETDIR/share"
localize -e "/^vip/s,/24,/$prefix --mode $mode,; /^vip/s,/64,/$prefix6 --mode $mode,; s,busybox,oci:/share/layout:&," \
	"$TEST_TOP/docs/examples/stack" >"$NETDIR/share/stack"

set -f
# shellcheck disable=SC2046,SC2086
CLUSTER=$CLUSTER VIPS="$VIP $VIP6 $private" PYTHONPATH=$TEST_TOP/tests/chaos "$TEST_TOP/tests/week/week.py" \
	--seed "${SEED:-$(by_size 1 1 $RANDOM)}" $(by_size '--minutes 3 --events 16 --skip rebuild' '--minutes 3' '--minutes 30') ${WEEK-}
