#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# The mode routed with static routes instead of routing daemons: every node forwards, and table 7949 has the route
# exactly while a node should get packets.
. "${TEST_TOP:?}/tests/net/support/fabric.sh"
tmpdir
fabric_up
fabric_form
fabric_send_to n1 n2 n3 n4

metrics_are() { has_metric n1 "$1" && has_metric n2 "$2" && has_metric n3 "$3" && has_metric n4 "$4"; }
nodes_with() { get n1 vips ".[] | select(.addr == \"$1\") | [.nodes[] | select($2).node] | sort | join(\" \")"; }
have() { [ "$(nodes_with "$1" "$2")" = "$3" ]; }

step "every node has the route, and the owner of all ports has the better metric"
wait_for "equal routes" 3 metrics_are 200 200 200 200
redis n1 --name db
wait_for "n1 is preferred" 3 metrics_are 100 200 200 200
count_begin -c 64 -i 50
wait_for "the other nodes forward" 3 have $VIP '.forwarded > 0' 'n2 n3 n4'
on client bash -ec "for i in {1..16}; do timeout 10 redis-cli -h $VIP6 PING; done"
assert_command 0 'routed .* n1\*,n2,n3,n4 ' n2 netctl vips

step "the preference follows a migration to the other rack"
on n1 netctl migrate db n3
wait_for "n3 is preferred" 3 metrics_are 200 200 100 200

step "a drain withdraws the route, and ends when no more packets arrive"
on n1 netctl drain n2 &
drain=$!
wait_for "n2 withdraws" 3 has_metric n2 ''
if full; then
	forwarded() { get n1 vips ".[] | select(.addr == \"$VIP\").nodes[] | select(.node == \"n2\").forwarded"; }
	has_forwarded() { [ "$(forwarded)" -gt "$1" ]; }
	wait_for "n2 goes on forwarding" 20 has_forwarded $(($(forwarded) + 1200))
	kill -0 $drain || fail "the drain has ended while the routers still use n2"
fi
fabric_send_to n1 n3 n4
wait $drain
on n1 netctl resume n2
wait_for "n2 announces again" 3 has_metric n2 200

if full; then
	step "a restart of netd changes no route"
	on n4 timeout 120 ip monitor route >"$TMP/changes" &
	sees() { on n4 ip route replace blackhole 198.51.100.1 metric $RANDOM && grep -q 198.51.100.1 "$TMP/changes"; }
	wait_for "the monitor runs" 3 sees
	restart_netd n4
	lacks 'table 7949' <"$TMP/changes"

	step "netd restores a deleted route"
	on n4 ip route flush table 7949
	wait_for "the route returns" 3 has_metric n4 200

	step "the reports name the nodes"
	assert_command 0 'announced by n1, n2, n3 \(preferred\), n4' n1 netctl explain 10.82.0.2 $VIP:6379
	assert_eq "$(get n2 'check --no-bpf' '.[] | select(.what == "routing").ok' || :)" warn
	on n1 netctl export | has routed
	on n2 sh -c 'echo "metrics = 127.0.0.1:9478" >>/etc/netssi/netd.conf'
	restart_netd n2
	on n2 curl -fsS http://127.0.0.1:9478/metrics >"$TMP/metrics"
	for metric in 'announced.* 1' 'preferred.* 0' 'received_packets_total.* [1-9][0-9]*' 'forwarded_packets_total.* [1-9][0-9]*'; do
		has "^netssi_vip_${metric/./\{vip=\"$VIP\",node=\"n2\"\}.}$" "$TMP/metrics"
	done

	step "only the packets between the racks take the tunnel"
	tunnelled() { on n2 cat /sys/class/net/ssi-front/statistics/tx_packets; }
	# While n2 forwards 500 packets, its reachability tests add only a few to the tunnel.
	tunnelled_of_500()
	{
		local before
		before=$(tunnelled)
		wait_for "n2 forwards" 20 has_forwarded $(($(forwarded) + 500))
		echo $(($(tunnelled) - before))
	}
	fabric_send_to n2
	assert [ "$(tunnelled_of_500)" -ge 500 ]
	on n1 netctl migrate db n1
	assert [ "$(tunnelled_of_500)" -lt 50 ]
	fabric_send_to n1 n2 n3 n4

	step "\`dev\` names the uplinks"
	assert_command 1 'node n[34]: there is no Ethernet interface up3' n1 netctl vip add 203.0.113.11/32 dev n1:eth0,n2:eth0,up1,up3 --mode routed
	on n1 netctl set tunnel plaintext # n4's tunnel may use up1, which gets no clients of this VIP
	on n1 netctl vip add 203.0.113.11/32 dev n1:eth0,n2:eth0,n4:up2,up1,up2 --mode routed
	interfaces() { on "$1" ip rule show to 203.0.113.11 | sed -n 's/.* iif \([^ ]*\) .*/\1/p' | xargs; }
	assert_eq "$(interfaces n1), $(interfaces n3), $(interfaces n4)" 'eth0, ssi-routed up1 up2, up2'
	on n1 netctl vip del 203.0.113.11
fi

step "the route goes while netd hangs"
fabric_send_to n1 n2 n3
on n4 pkill -STOP -x netd
wait_for "ssi-fence withdraws" 3 has_metric n4 ''
count_end
full || exit 0
on n4 pkill -CONT -x netd
wait_for "n4 announces again" 20 has_metric n4 200

step "the route goes when netd is killed"
cluster netd n4 kill
wait_for "ssi-fence withdraws" 3 has_metric n4 ''
cluster netd n4 start
wait_for "n4 announces again" 20 has_metric n4 200

step "a node that cannot serve has no route"
on n4 nft 'table ip block { chain in { type filter hook input priority 0; udp dport 7948 drop; }; }'
wait_for "n4 withdraws" 30 has_metric n4 ''
on n4 nft delete table ip block

step "status reports a VIP that no node announces"
on n1 netctl signal db KILL
wait_for "db has ended" 5 app_is_gone db
for node in n4 n3 n2 n1; do
	on n1 netctl drain $node
done
wait_for "the error" 3 status_matches n1 "no node announces $VIP"
on n1 netctl resume n3
wait_for "n3 announces" 3 has_metric n3 200

step "nothing remains of a deleted VIP"
on n1 netctl vip del $VIP
on n1 netctl vip del $VIP6
wait_for "the routes go" 3 metrics_are '' '' '' ''
on n3 ip link show | lacks ssi-routed
on n3 ip rule show | lacks $VIP
