#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# runs in: check, check-full
# The node that owns all ports of a VIP becomes its director. The handover loses nothing, the role does not flap, and
# failures cost no more than with a director elsewhere.
. "${TEST_TOP:?}/tests/net/support/serving.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
if full; then parts handover steady slow failure mixed; else parts handover; fi

# Sets $director, and $second and $third to the other nodes.
form()
{
	cluster_up
	tmpdir
	cluster_form
	long_lease
	on n1 netctl vip add $VIP/24 --mode "${1:-front}"
	director=$(front)
	read -r second third < <(printf 'n%s\n' 1 2 3 | grep -vx "$director" | xargs)
}

is_director() { [ "$(front "${2:-$VIP}")" = "$1" ]; }
follows() { wait_for "$1 directs ${2:-$VIP}" 10 is_director "$@"; }
# A stalled host can make the backup take over, so the tests count only the handovers to an owner.
handovers() { get $ASK history "map(select(.object == \"$VIP\" and (.cause // \"\" | test(\"owns all ports\")))) | length"; }
has_counted() { [ "$(wc -l <"$TMP/count")" -gt "$1" ]; }
makes_progress() { wait_for "the client makes progress" 5 has_counted $(($(wc -l <"$TMP/count") + 30)); }

# Succeeds if the nodes forward none of the client's next packets.
is_direct()
{
	local before
	before=$(forwarded)
	makes_progress
	[ "$(forwarded)" = "$before" ]
}

serves_directly()
{
	follows "$1"
	follows "$1" $VIP6
	wait_for "no packet is forwarded" 2 is_direct
}

part_handover()
{
	local node address before pid clients=()
	form
	on n1 netctl vip add $VIP6/64 --mode front
	for node in n1 n2 n3; do
		on $node nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
			add rule inet test in tcp dport 6379 ct state invalid drop
			add chain inet test through { type filter hook forward priority 0; policy drop; }'
	done

	step "a port on the director keeps the role there, and the packets are forwarded"
	keep_director
	on "$second" ssi-run --detach --name servers sh -c \
		"count-udp -l $VIP 5354 & count-udp -l $VIP6 5355 & exec count-server 6379"
	wait_get n1 ports 'map(select(.app == "servers").port) | unique | length' 3
	count_begin -i 5
	for address in "$VIP 5354" "$VIP6 5355"; do
		# shellcheck disable=SC2086
		on client count-udp -i 5 $address >"$TMP/udp.${address#* }" &
		clients+=($!)
		wait_for "datagrams of $address" 10 grep -q , "$TMP/udp.${address#* }"
	done
	assert_fails 1 is_direct

	step "the only owner becomes the director without a retransmission"
	before=$(sent_again)
	release_director
	serves_directly "$second"
	assert_eq "$(sent_again)" "$before" "retransmissions"

	step "the role follows a migration"
	on n1 netctl migrate servers "$third"
	serves_directly "$third"

	step "a client that ignores the announcements is served through the former director"
	for address in $VIP $VIP6; do
		on client ip neigh replace "$address" dev eth0 lladdr "$(mac_of "$third")" nud permanent
	done
	for node in "$director" $(! full || echo "$second"); do
		on n1 netctl migrate servers "$node"
		follows "$node"
		follows "$node" $VIP6
		assert_fails 1 is_direct
	done
	count_end
	on client pkill -TERM -x count-udp
	for pid in "${clients[@]}"; do
		wait "$pid" || fail "$(tail -qn 1 "$TMP"/udp.*)"
	done
}

# hold_port NODE: let a port of the node last for longer than the first delay of a handover.
hold_port() { assert_fails 124 on "$1" ssi-run timeout 2 socat tcp-listen:7002,reuseaddr - </dev/null; }

part_steady()
{
	local node
	form
	server "$second" 7001 --name web
	follows "$second"

	step "a port that comes and goes on another node, and its source ports, move nothing"
	on client socat tcp-listen:7100,fork,reuseaddr exec:cat &
	wait_for "the client listens" 5 on client nc -z 127.0.0.1 7100
	on "$director" ssi-run --detach --name caller socat -u tcp:10.77.0.250:7100 /dev/null
	on n1 netctl migrate caller "$third"
	for _ in 1 2; do hold_port "$third"; done
	assert is_director "$second"

	step "neither does a restart of the owner's netd, nor of its server"
	restart_netd "$second"
	on n1 netctl signal web KILL
	wait_for "the server has exited" 10 app_is_gone web
	stays 3 is_director "$second"

	step "ports that alternate between the nodes cause few handovers"
	for _ in 1 2 3; do
		for node in "$director" "$third"; do hold_port "$node"; done
	done
	assert [ "$(handovers)" -le 3 ]

	step "a load-balanced port with backends on two nodes has no owner"
	director=$(front)
	read -r second third < <(printf 'n%s\n' 1 2 3 | grep -vx "$director" | xargs)
	keep_director
	for node in "$second" "$third"; do server "$node" 7003 --name pool --share; done
	wait_get n1 'ports :7003' length 2
	on n1 netctl migrate "pool@$third" "$director"
	on n1 netctl migrate "pool@$third" "$third"
	release_director
	stays 3 is_director "$director"
	on n1 netctl signal "pool@$third" KILL
	follows "$second"

	step "a drained owner gives the role away until it is resumed"
	on n1 netctl signal "pool@$second" KILL
	server "$second" 7001 --name web --move never
	assert_fails 1 on n1 netctl drain "$second"
	stays 6 eval "! is_director $second && answered_by 7001 $second"
	on n1 netctl resume "$second"
	follows "$second"
}

part_slow()
{
	local node other=10.77.0.101
	form tunnel
	on n1 netctl vip add $other/24 --mode front
	server "$second" 7001 --name web

	step "a VIP in the mode tunnel keeps its director"
	for node in "$third" "$second"; do
		on n1 netctl migrate web "$node"
		follows "$node" $other
	done
	assert_eq "$(handovers)" 0

	step "so does a VIP with takeover hooks on the director or on the owner"
	for node in "$second" "$third"; do
		on "$node" install -D /bin/true /etc/netssi/takeover.d/provider
		on n1 netctl migrate web "$third"
		stays 4 eval "is_director $second $other && answered_by 7001 $second"
		on n1 netctl migrate web "$second"
		on "$node" rm -r /etc/netssi/takeover.d
	done
}

part_failure()
{
	form
	on n1 netctl service add web --node "$second" -- count-server 6379
	follows "$second"

	step "the former director fails, and clients do not notice"
	ASK=$second
	wait_for "the client is served" 5 on client nc -z -w 1 $VIP 6379
	count_begin -i 5
	cluster kill "$director"
	makes_progress
	wait_get $ASK nodes ".[] | select(.node == \"$director\").state" dead 30
	assert_eq "$(sent_again)" 0 retransmissions
	count_end
	cluster start "$director"
	wait_get $ASK vips '.[0].nodes | map(select(.can_serve)) | length' 3 30

	# The backup is the former director here. It must not wait, or the failover would have to.
	step "the owner fails right after a handover, and has a successor before it is declared dead"
	ASK=$director
	on $ASK netctl drain "$director"
	on $ASK netctl migrate web "$third"
	follows "$third"
	wait_get $ASK nodes ".[] | select(.node == \"$third\").lease_left_ms > 8000" true 20
	cluster kill "$third"
	follows "$second"
	assert_eq "$(get $ASK nodes ".[] | select(.node == \"$third\").state")" up
	wait_for "the service fails over" 30 on client nc -z -w 1 $VIP 6379
}

part_mixed()
{
	local node
	start_with_release released
	form
	step "the role stays while a node has the previous release"
	for node in "$director" "$second"; do upgrade "$node"; done
	server "$second" 7001 --name web
	wait_for "the server answers" 10 answered_by 7001 "$second"
	stays 4 answered_by 7001 "$second"
	assert_eq "$(ASK=$second handovers)" 0
	upgrade "$third"
	follows "$second"
}

for part in "${PARTS[@]}"; do
	(
		[ ${#PARTS[@]} = 1 ] || TEST_NAME+=-$part
		trap _ended EXIT
		"part_$part"
	)
done
