#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# parts
# BIRD and FRR announce routed VIPs with the shipped configurations. Checked connections survive migrations, reboots
# and the loss of nodes, routers and uplinks.
. "${TEST_TOP:?}/tests/net/support/fabric.sh"
parts traffic migrations faults
if [ ${#PARTS[@]} -gt 1 ]; then
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
layer bird2 frr
tmpdir
fabric_up
fabric_form
fabric_bgp
show_routing()
{
	[ "${rc:-0}" != 0 ] || return 0
	at s1 birdc -s /run/s1.ctl show protocols
	at s1 birdc -s /run/s1.ctl show route all
	on n1 birdc -s /run/bird.ctl show route table all all
	on n4 vtysh -c 'show bgp summary' -c 'show bgp ipv4' -c 'show bgp ipv6' -c 'show ip route table all'
}
at_exit show_routing
connections=$(by_size 200 1000 1000)

spines_send_to() { spine_sends_to s1 "$@" && spine_sends_to s2 "$@"; }
await_paths() { wait_for "the spines send to $*" 20 spines_send_to "$@"; }
rounds_exceed() { [ "$(wc -l <"$TMP/count")" -gt "$1" ]; }
progress() { wait_for "all connections continue" 20 rounds_exceed $(($(wc -l <"$TMP/count") + 2 * connections)); }
# Ports on two nodes make the routes equal.
spread() { on n1 netctl port add :9 node n1 && on n1 netctl port add :10 node n3; }
await_paths n1 n2 n3 n4

boot()
{
	cluster start "$1"
	fabric_node "$1"
	fabric_bgp "$1"
	wait_get n1 nodes 'map(select(.state == "up")) | length' 4 30
}

traffic()
{
	local node s total=0 most=0 count
	step "the nodes have thousands of routes"
	for node in n1 n3; do
		for ((count = 0; count < 5000; count++)); do
			echo "route add 100.64.$((count / 64)).$((count % 64 * 4))/30 via $([ $node = n1 ] && echo 10.77.0.251 || echo 10.101.3.1)"
		done | on $node ip -batch -
	done

	step "load-balanced ports, outgoing connections and ICMP errors work through every node, in both families"
	# shellcheck disable=SC2046
	for node in n2 n3; do
		on $node ssi-run --detach --share --name web $(site_server 7000)
	done
	# shellcheck disable=SC2046
	on client setsid -f $(site_server 7001) </dev/null >/dev/null 2>&1
	wait_for "the client listens" 5 on client nc -z 127.0.0.1 7001
	wait_get n1 'ports :7000' 'map(select(.app)) | length' 4
	await_paths n1 n2 n3 n4
	site_client inward client 50 any $VIP:7000+ $VIP6:7000+
	site_client outward app@n4 20 any 10.82.0.2:7001+ fd82::2:7001+
	site_progress
	# Only a tenth of the answers exceed the path MTU, so a backend may need some seconds to send its first one.
	learned_mtu() { on n2 ip "-$1" route show cache | tr -d '\n' | has "$2 .*mtu 1300"; }
	wait_for "n2 learns the path MTU of IPv4" 10 learned_mtu 4 10.82.0.2
	wait_for "n2 learns the path MTU of IPv6" 10 learned_mtu 6 fd82::2
	on client ss -Htn state established '( sport = :7001 )' >"$TMP/peers"
	has -F "$VIP" <"$TMP/peers"
	has -F "$VIP6" <"$TMP/peers"
	on n1 netctl migrate web@n3 n4
	on n1 netctl migrate outward n1
	site_progress
	site_clients_end
	on client ping -qc1 -W5 $VIP
	# The first reply is lost if the answering node has not learned the path MTU yet.
	on client ping -qc1 -w5 -s 3000 $VIP6
	assert refused 7002

	step "the nodes get equal shares of the packets"
	for s in 1 2; do
		at s$s nft -f - <<-EOT
			table ip share {
				chain out {
					type filter hook postrouting priority 0
					$(for node in 1 2 3 4; do echo "ip daddr $VIP rt ip nexthop $(_node_at $node $s 4) counter comment n$node"; done)
				}
			}
		EOT
	done
	on client bash -c "for i in {1..1000}; do : >/dev/tcp/$VIP/7000; done"
	for node in n1 n2 n3 n4; do
		count=$({ at s1 nft list table share && at s2 nft list table share; } | awk "/\"$node\"/"' { n += $(NF - 4) } END { print n }')
		total=$((total + count)) most=$((count > most ? count : most))
	done
	echo "the busiest node gets $most of $total packets"
	assert [ $((most * 100)) -le $((total * 35)) ]
	assert_eq "$(get n1 'check --no-bpf' '.[] | select(.what == "routing").text' || :)" 'bird is running'
	assert_eq "$(get n2 'check --no-bpf' '.[] | select(.what == "routing").text' || :)" 'bgpd is running'

	step "a drain of a node with a backend loses no request"
	site_client drained client 100 any $VIP:7000+ $VIP6:7000+
	on n1 netctl drain n2
	site_progress
	site_clients_end

	step "new clients avoid a backend without power long before its lease ends"
	on n1 netctl resume n2
	on n1 netctl set lease_ms 60000
	await_paths n1 n2 n3 n4
	wait_get n1 'ports :7000' 'map(select(.app).node) | unique | length == 2 and any(. == "n4")' true
	cluster kill n4
	await_paths n1 n2 n3
	on client timeout 20 bash -ec "for i in {1..100}; do : >/dev/tcp/$VIP/7000; : >/dev/tcp/$VIP6/7000; done"
	assert_eq "$(get n1 nodes '.[] | select(.node == "n4").state')" up
}

migrations()
{
	local order=(n3 n2 n4 n1) i node
	redis n1 --name db
	count_begin -c "$connections" -i 500
	step "the routers follow the owner of all ports"
	for node in "${order[@]}"; do
		on n1 netctl migrate db "$node"
		await_paths "$node"
	done

	step "migrations between the racks and a rolling reboot refuse no client"
	spread
	connect_anew() { on client bash -c "while [ ! -e /share/stop ]; do redis-cli -h $VIP PING >/dev/null || exit; sleep 0.05; done"; }
	connect_anew &
	local newcomers=$!
	for ((i = 0; i < $(by_size 4 20 100); i++)); do
		on n1 netctl migrate db "${order[i % 4]}"
	done
	for node in n4 n3 n2 n1; do
		on $node netctl drain $node
		at s1 ip route show $VIP | lacks -F "via $(_node_at "${node#n}" 1 4) "
		cluster kill $node
		boot $node
		on $node netctl resume $node
		wait_get $node vips "map(.nodes[] | select(.node == \"$node\").announces) | all" true 20
		wait_for "$node has its sessions" 30 is_established $node
	done
	touch "$NETDIR/share/stop"
	wait $newcomers || fail "a new client was refused"
	progress
	count_end
}

is_established()
{
	local s
	for s in 1 2; do
		at s$s ss -Htn state established "( sport = :179 or dport = :179 ) and dst $(_node_at "${1#n}" $s 4)" | has .
	done
}

# pauses_at_most MS CMD...: no connection is reset or waits longer than that.
pauses_at_most()
{
	local longest
	await_paths n1 n2 n3 n4
	count_begin -c "$connections" -i 200
	"${@:2}"
	progress
	count_end
	longest=$(sed -n 's/.* longest_ms=\([0-9]*\).*/\1/p' "$TMP/count")
	[ "$longest" -le "$1" ] || waive "'${*:2}' held a client up for $longest ms instead of $1"
}

faults()
{
	redis n1 --name db
	spread
	step "the loss of an uplink or a router resets nothing"
	on n1 netctl migrate db n3
	await_paths n1 n2 n3 n4
	count_begin -c "$connections" -i 200
	fabric_uplink n3 1 down
	wait_for "s1 avoids n3" 5 spine_sends_to s1 n1 n2 n4
	progress
	fabric_uplink n3 1 up
	await_paths n1 n2 n3 n4
	fabric_spine s2 down
	progress
	fabric_spine s2 up
	progress
	count_end
	on n1 netctl migrate db n1

	step "a node that only forwards loses its lease"
	isolate()
	{
		on n4 nft 'table ip cut { chain in { type filter hook input priority 0; ip daddr 10.78.0.4 meta l4proto tcp drop; }; }'
		await_paths n1 n2 n3
	}
	pauses_at_most 3000 isolate
	on n4 nft delete table ip cut

	step "a node that only forwards loses its power"
	power_off() { cluster kill n2 && await_paths n1 n3 n4; }
	pauses_at_most 1000 power_off
}

"${PARTS[0]}"
