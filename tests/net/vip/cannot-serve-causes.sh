#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verifies for further faults that clients are served again, that only the faulty node loses work, and that the
# result is stable.
. "${TEST_TOP:?}/tests/net/support/serving.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
parts hooks hanging-hook partition cut-backup cut-balance cut-idle two-nodes mute tunnel resolution mixed two-switches untested

# Sets $director, and $second and $third to the other nodes.
name_nodes()
{
	director=$(front)
	read -r second third < <(printf 'n%s\n' 1 2 3 | grep -vx "$director" | xargs)
	ASK=$second
}

filter()
{
	cluster segment nft "destroy table bridge test; add table bridge test
		add chain bridge test out { type filter hook forward priority 0; }; ${1:+add rule bridge test out $1}"
}

# The hook runs /share/NODE if that exists, and otherwise records that the provider delivers the VIP to the node.
form_with_hooks()
{
	local node
	cluster_up
	# shellcheck disable=SC2016
	printf '#!/bin/sh -e\n[ ! -e /share/$NETSSI_NODE ] || . /share/$NETSSI_NODE\necho $NETSSI_NODE >/share/holder\n' >"$NETDIR/share/hook"
	for node in n1 n2 n3; do on $node install -D /share/hook /etc/netssi/takeover.d/provider; done
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode tunnel
	name_nodes
}
delivered_to() { [ "$(cat "$NETDIR/share/holder") $(front)" = "$1 $1" ]; }

part_hooks()
{
	form_with_hooks
	step "the hook fails on all nodes, and each tries once"
	for node in n1 n2 n3; do echo false >"$NETDIR/share/$node"; done
	assert_fails 1 on n1 netctl drain "$director"
	on n1 netctl resume "$director"
	for node in n1 n2 n3; do
		wait_for "$node has failed" 60 eval "cluster log $node | has 'cannot be the director.*takeover hook'"
	done
	assert reports "node n. cannot be the director of $VIP: a takeover hook"

	step "the hook works again on a node that is not the director, which finds that out"
	name_nodes
	rm "$NETDIR/share/$third"
	wait_for "$third takes over" 120 delivered_to "$third"
	stays 10 delivered_to "$third"
}

part_hanging_hook()
{
	form_with_hooks
	for node in "$second" "$third"; do
		echo '! mkdir /share/first || sleep 1d' >"$NETDIR/share/$node"
	done
	on n1 netctl drain "$director" &
	wait_for "the hook hangs" 20 test -d "$NETDIR/share/first"
	[ "$(front)" = "$second" ] && good=$third || good=$second
	wait_for "$good takes over" 80 delivered_to "$good"
	stays 5 delivered_to "$good"
}

part_partition()
{
	cluster_up 4
	cluster_form 4
	long_lease
	on n1 netctl vip add $VIP/24 --mode front
	ASK=$(get n1 status '.[0].leader')
	on "$ASK" netctl drain
	on "$ASK" netctl resume
	director=$(front)
	victim=$(get n1 nodes "map(.node) - [\"$ASK\", \"$director\"] | .[0]")
	server "$director" 7002 --name director
	server "$victim" 7001 --name victim
	cluster cut "$director" "$victim"
	becomes "$director" "true false peer" 60
	becomes "$victim" "true false peer"
	wait_for "the server answers" 20 answered_by 7001 "$victim"
	stays 15 eval "answered_by 7001 $victim && answered_by 7002 $director"
	assert_eq "$(node_of victim) $(node_of director)" "$victim $director"
	assert reports "node $victim gets no test packets for $VIP from node $director, which can affect (victim, director|director, victim)$"
	cluster heal "$director" "$victim"
	wait_get "$ASK" status '.[0].healthy' true 20
}

# Forms a cluster with two or five VIPs, for which the plan makes n2 the first VIP's director and n3 its backup.
form_with_vips()
{
	local i
	cluster_up
	cluster_form
	long_lease
	for ((i = 0; i < $1; i++)); do on n1 netctl vip add "${VIP%.*}.$((${VIP##*.} + i))/24" --mode front; done
	director=n2 backup=n3 other=n1 ASK=n1
	assert_eq "$(front) $(get n1 status '.[0].leader')" "$director n1" "the director and the leader"
}

# only_server NODE: its takeover hooks keep the node from getting or keeping the VIPs as the owner of their ports.
only_server()
{
	on "$1" mkdir /etc/netssi/takeover.d
	server "$1" 7001 --name web
	wait_for "the server answers" 10 answered_by 7001 "$1"
}

# Fails if the first VIP gets this director before the tests have moved the role to $other.
never_directed_by()
{
	local before
	before=$(cluster log "$other" | grep -c "$1 is the director of $VIP\$" || :)
	cluster cut "$director" "$backup"
	wait_for "$other takes over" 60 eval "[ \$(front) = $other ]"
	assert_eq "$(cluster log "$other" | grep -c "$1 is the director of $VIP\$" || :)" "$before" "takeovers by $1"
}

# The backup has the only server and takes over. The former director must not take the role back.
backup_keeps_the_role()
{
	form_with_vips "$1"
	only_server "$backup"
	never_directed_by "$director"
	assert eval "cluster log $other | has '$backup is the director of $VIP\$'"
	wait_for "the server answers" 5 answered_by 7001 "$backup"
}
part_cut_backup() { backup_keeps_the_role 2; }
# The backup then has three VIPs more than the former director.
part_cut_balance() { backup_keeps_the_role 5; }

# The director has the only server, so a takeover by the backup would lock the clients out.
part_cut_idle()
{
	form_with_vips 2
	only_server "$director"
	never_directed_by "$backup"
	wait_for "the server answers" 5 answered_by 7001 "$director"
}

part_two_nodes()
{
	cluster_up 2
	client_network n1 n2
	VIP=$VIP6
	cluster_form 2
	long_lease
	on n1 netctl vip add $VIP/64 --mode front
	name_nodes
	server "$director" 7001 --name first
	server "$second" 7002 --name second
	wait_for "the servers answer" 10 eval "answered_by 7001 $director && answered_by 7002 $second"
	port "$director" off
	wait_for "the server of the former director answers" 40 answered_by 7001 "$director"
	stays 10 eval "answered_by 7001 $director && answered_by 7002 $second"
	assert_eq "$(serves "$director"), $(serves "$second")" "false false segment, true true"
}

# The node receives everything, so only the other nodes' tests fail.
part_mute()
{
	cluster_up
	client_network n1 n2 n3
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode shared
	server n1 7001 --name healthy
	on n1 netctl service add mute --node n3 --move manual -- socat tcp-listen:7002,fork,reuseaddr 'exec:echo service'
	wait_for "the service answers" 20 answered_by 7002 service
	filter 'iifname fn3 drop'
	becomes n3 "false false peer"
	wait_for "the service fails over" 30 answered_by 7002 service
	assert_eq "$(node_of healthy), $(serves n1), $(serves n2)" "n1, true true, true true"
}

part_tunnel()
{
	cluster_up
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode tunnel
	name_nodes
	server "$third" 7001 --name web

	step "a firewall blocks the tunnel of all nodes, and nothing moves"
	filter 'udp dport 7948 drop'
	wait_for "the report" 30 reports "on node $third: .*through the tunnel"
	assert_eq "$(get n1 "explain 10.77.0.250 $VIP:7001" '.[0].outcome')" unknown
	stays 18 eval "[ \$(node_of web) = $third ]"

	step "only one node remains blocked, and its server leaves"
	filter "oifname v${third#n} udp dport 7948 drop"
	wait_for "the server answers" 40 answered_by 7001 "$third"
	assert_eq "$(serves "$third") $(front)" "false false tunnel $director"
}

is_replaced() { [[ $(front) = n[!${1#n}] ]]; }

part_resolution()
{
	local port
	cluster_up
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode front
	# On a busy host, a stall of netd can replace the director before the fault is confirmed.
	for port in 7001 7002 7003; do
		name_nodes
		server "$director" $port --name web$port
		on "$director" nft 'add table arp test; add chain arp test in { type filter hook input priority 0; }
			add rule arp test in arp daddr ip '"$VIP"' drop'
		wait_for "another director" 40 is_replaced "$director"
		! is_in_state "$director" "true false resolution" || break
		on "$director" nft delete table arp test
	done
	assert_eq "$(serves "$director")" "true false resolution"
	flush_neighbours client
	wait_for "the server answers" 20 answered_by $port "$director"
	stays 5 eval "[ \$(node_of web$port) = $director ]"
}

# The link between two switches fails, and only n3 keeps the gateway.
part_two_switches()
{
	cluster_up
	client_network n1 n2 n3
	for node in n1 n2 n3; do on $node ip route add 192.0.2.0/24 via 10.78.0.250; done
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode front
	server n1 7001 --name far
	server n3 7002 --name near
	wait_for "the servers answer" 10 eval "answered_by 7001 n1 && answered_by 7002 n3"
	cluster segment sh -ec 'ip link add apart up type bridge; ip link set fn1 master apart; ip link set fn2 master apart'
	wait_for "the servers answer again" 30 eval "answered_by 7001 n1 && answered_by 7002 n3"
	stays 8 eval "answered_by 7001 n1 && answered_by 7002 n3"
	assert_eq "$(serves n1), $(serves n2), $(front)" "false false peer, false false peer, n3"
}

# All nodes have the same fault, which n3 has to find again after its link returns.
part_untested()
{
	cluster_up
	client_network n1 n2 n3
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode shared
	server n1 7001 --name web
	for node in n1 n2 n3; do cluster segment bridge link set dev f$node flood off; done
	for node in n1 n2 n3; do becomes $node "true true switch"; done
	on n3 ip link set eth1 down
	becomes n3 "false false link"
	on n3 ip link set eth1 up
	becomes n3 "true true switch"

	step "n3 stops netd before it has a result"
	on n3 ip link set eth1 down
	becomes n3 "false false link"
	on n3 ip link set eth1 up
	becomes n3 "true true"
	cluster netd n3 stop
	stays 10 is_in_state n1 "true true switch"
	assert_eq "$(node_of web) $(cluster log n1 | grep -c 'this node cannot serve')" "n1 0"
}

part_mixed()
{
	start_with_release released
	cluster_up
	tmpdir
	client_network n1 n2 n3
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode front
	name_nodes
	upgrade "$director"
	assert_eq "$(front)" "$director"
	server "$second" 7001 --name web
	port "$director" off
	wait_for "a node of the earlier release takes over" 40 answered_by 7001 "$second"
	stays 15 answered_by 7001 "$second"
	assert_eq "$(ASK=$director front) $(ASK=$third front)" "$(front) $(front)"
}

for part in "${PARTS[@]}"; do
	(
		[ ${#PARTS[@]} = 1 ] || TEST_NAME+=-$part
		trap _ended EXIT
		"part_${part//-/_}"
	)
done
