#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# alone
# Routed VIPs on the netfilter data path. The client is the router. n1 and n2 forward directly, and n3 is in another subnet,
# so its packets take the tunnel.
export CLUSTER=$TEST_TOP/tests/vm/cluster NETDIR=$VMDIR
. "${TEST_TOP:?}/tests/net/support/fabric.sh"
cluster_up 3
_site_nodes=3
cp "$TEST_TOP/tests/net/support/clients/site_traffic.py" "$NETDIR/share"
on n3 ip addr add 10.78.0.3/32 dev lo
for node in n1 n2; do on $node ip route add 10.78.0.3 via 10.77.0.3; done
for node in n1 n2 n3; do on $node sh -ec 'ip route replace default via 10.77.0.250; ip route replace default via fd77::250'; done
LEASE_MS=60000 cluster_form 2
on n1 netctl token | on n3 netctl join 10.77.0.1 --addr 10.78.0.3 --token-file -
for vip in $VIP/32 $VIP6/128; do on n1 netctl vip add "$vip" --mode routed --datapath netfilter; done
wait_get n1 vips '[.[].nodes[] | select(.announces and .datapath == "netfilter")] | length' 6 30

enter_at() { on client sh -ec "ip route replace $VIP via 10.77.0.$1; ip route replace $VIP6 via fd77::$1"; }
use_each_entrance()
{
	local n
	for n in 2 3 1; do
		enter_at $n
		site_progress
		on client sh -ec "ping -qc1 -w20 $VIP; ping -qc1 -w20 -s 3000 $VIP6" >/dev/null
		assert refused 7003
	done
}

step "owned ports, load-balanced ports and outgoing connections work through every node"
enter_at 1
# shellcheck disable=SC2046
{
	on client setsid -f $(site_server 7001) </dev/null >/dev/null 2>&1
	on n1 ssi-run --detach --name single $(site_server 7002)
	for node in n2 n3; do on $node ssi-run --detach --share --name web $(site_server 7000); done
}
wait_get n1 ports 'map(select(.app).app) | unique | length' 3 30
site_client inward client 2 any $VIP:7000+ $VIP6:7002+ $VIP:7002 $VIP6:7000
site_client outward app@n2 1 any 10.77.0.250:7001 fd77::250:7001+
use_each_entrance
on client ss -Htn state established '( sport = :7001 )' | has -F "$VIP6"

step "the connections survive migrations between the subnets"
on n1 netctl migrate single n3
on n1 netctl migrate web@n3 n1
use_each_entrance
site_clients_end
wait_get n1 vips 'all(.[].nodes[]; .forwarded > 0)' true
assert [ "$(on n2 cat /sys/class/net/ssi-front/statistics/tx_packets)" -gt 0 ]
