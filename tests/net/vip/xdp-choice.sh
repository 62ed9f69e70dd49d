#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that `xdp = auto` attaches XDP only while frames are flooded and the driver keeps its offloads, that
# `xdp = on` forces it, and that LRO is off only while a director needs that.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cc -shared -fPIC -o "$NETDIR/share/fake_driver.so" "$TEST_TOP/tests/net/support/harness/fake_driver.c"
on n2 sh -c 'mkdir /run/nic; echo mlx5_core >/run/nic/driver; echo /share/fake_driver.so >/etc/ld.so.preload'
on n3 sh -c 'echo "xdp = on" >>/etc/netssi/netd.conf'
for node in n2 n3; do
	cluster netd $node stop
	cluster netd $node start
done
on n2 rm /etc/ld.so.preload
cluster_form
long_lease
tmpdir

# xdp_is NODE native|none REASON: compare the report with the kernel's state.
xdp_is()
{
	wait_get "$1" status ".[0].datapath | .xdp == \"$2\" and (.xdp_why | test(\"$3\"))" true
	assert_eq "$(on "$1" ip -j link show eth0 | jq -r 'if .[0].xdp then "native" else "none" end')" "$2" "XDP on $1"
}
mode() { on n1 netctl vip add "${2:-$VIP}/24" --mode "$1" >"$TMP/out" 2>"$TMP/err"; }

step "the driver and the setting decide"
mode shared
xdp_is n1 none 'driver may lose offloads'
xdp_is n2 native 'keeps its offloads'
xdp_is n3 native 'netd.conf'
assert_match "$(on n1 netctl status)" 'XDP +the driver may lose offloads'

step "vip add says that the traffic is readable, but not on its standard output"
assert_eq "$(cat "$TMP/out")" "exposed on all nodes: $VIP"
assert_match "$(cat "$TMP/err")" "every host on the segment can read the traffic to $VIP; .--mode front"

step "XDP drops the other nodes' frames, and a veth without it still receives large segments"
redis n2
wait_for "an answer" 5 answers
dropped() { on "$1" ethtool -S eth0 | awk '/rx_queue_.*xdp_drops/ { n += $2 } END { print n }'; }
[ "$(dropped n3)" -gt 0 ] || fail "XDP on n3 has dropped nothing"
assert_match "$(cluster segment ethtool -k v1)" 'tx-tcp-segmentation: on'
assert_match "$(cluster segment ethtool -k v3)" 'tx-tcp-segmentation: off'

step "XDP stays as long as one VIP of the interface is flooded"
mode auto
lacks 'can read' "$TMP/err" || fail "a warning about a VIP with a director"
xdp_is n2 none 'no frames are flooded'
xdp_is n3 native 'netd.conf'
mode shared 10.77.0.101
xdp_is n2 native 'keeps its offloads'
on n1 netctl vip del 10.77.0.101
xdp_is n2 none 'no frames are flooded'
assert answers

step "LRO returns with the shared MAC, and XDP does not displace it"
on n2 touch /run/nic/lro
mode tunnel
wait_for "LRO is off" 5 on n2 test ! -e /run/nic/lro
mode shared
xdp_is n2 none 'LRO'
assert on n2 test -e /run/nic/lro

step "jumbo frames"
on n2 sh -c 'rm /run/nic/lro; ip link set eth0 mtu 1400'
xdp_is n2 native 'keeps its offloads'
on n2 ip link set eth0 mtu 9000
xdp_is n2 none 'MTU'

step "a netd that does not want the program of its predecessor detaches it"
on n3 sed -i '/^xdp/d' /etc/netssi/netd.conf
restart_netd n3
xdp_is n3 none 'driver may lose offloads'
assert answers
