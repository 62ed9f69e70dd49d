#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Test director mode on a switch that does not flood unknown unicast frames. One node, the director,
# receives the VIP's packets and forwards them. Servers migrate, and the director is drained and fails.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
cluster_up
tmpdir
flooding off
cluster_form

step "a VIP has a director by default"
on n1 netctl vip add $VIP/24 | has 'director'
assert_eq "$(get n1 vips '.[0] | "\(.mode) \(.way) \(.state)"')" 'auto front up'
on n1 netctl vip add $VIP6/64 --mode front
[ "$(front)" != "$(front $VIP6)" ] || fail "one node is the director of both VIPs"

step "only the director answers ARP and neighbour discovery, and one node answers each client"
assert_eq "$(on client arping -c 3 -W 0.3 -r -I eth0 $VIP | sort -u)" "$(mac_of "$(front)")"
for address in $VIP $VIP6; do
	on client ping -c 2 -i 0.1 -w 20 "$address" | tee "$TMP/ping" | has ' 2 received, 0%'
	client_knows "$(mac_of "$(front "$address")")" "$address"
done
for port in 1 22 80 65535; do
	assert refused $port
done

step "servers are reachable on each node in turn, and migration loses no datagrams"
for address in $VIP $VIP6; do keep_director "$address"; done
redis n1
on n1 ssi-run --detach --name echo count-udp -l $VIP 5354
wait_for "an answer" 5 answers
wait_get n3 "ports :5354/udp" '.[0].node' n1
count_begin -i 5 -c 10
datagrams=()
# The datagrams are fragmented. At this rate, the hold queue has room for a freeze of two seconds.
for from in client n3; do
	on $from count-udp -i 5 -s 1600 $VIP 5354 >"$TMP/udp.$from" &
	datagrams+=($!)
	wait_for "datagrams of $from" 10 grep -q , "$TMP/udp.$from"
done
for to in n2 $(! full || echo n3 n1); do
	on n1 netctl migrate echo $to
	on n1 netctl migrate redis-server $to
	[ "$(front)" = $to ] || wait_get n1 "explain 10.77.0.250 $VIP:6379" \
		".[0] | .node + \" \" + (.nodes[] | select(.node == \"$(front)\") | .verdict + \" \" + .for)" "$to FORWARD $to"
	flush_neighbours $to nud reachable nud stale nud delay
	for from in client n1 n2 n3; do
		for address in $VIP $VIP6; do
			assert_eq "$(on $from timeout 20 redis-cli -h "$address" PING)" PONG "$from calls $address on $to"
		done
	done
done
for address in $VIP $VIP6; do
	client_knows "$(mac_of "$(front "$address")")" "$address" || fail "a port owner advertised its own MAC to the client"
done

step "a drained director hands over without packet loss"
was=$(front)
on n1 netctl drain "$was" >"$TMP/drain"
assert_match "$(cat "$TMP/drain")" "$(front) is now the director of $VIP"
[ "$(front)" != "$was" ] && [ "$(front $VIP6)" != "$was" ] || fail "$was is still a director"
wait_for "the client learns the new director's MAC" 2 client_knows "$(mac_of "$(front)")"
drained=$was
for from in client n3; do
	on $from pkill -TERM -xf "count-udp -i.*"
done
for pid in "${datagrams[@]}"; do
	wait "$pid" || fail "$(tail -qn 1 "$TMP"/udp.*)"
done
tail -qn 1 "$TMP"/udp.*

full || { count_end; exit 0; }
step "the director loses power, and the resumed node takes over before the director is declared dead"
on n1 netctl set lease_ms 8000 # below the 10 s that a former director waits, unless it was drained
dead=$(front)
ASK=$(printf 'n%s\n' 1 2 3 | grep -vx -e "$dead" -e "$drained")
on "$ASK" netctl migrate redis-server "$ASK"
wait_get "$dead" nodes ".[] | select(.node == \"$dead\").lease_left_ms > 6000" true 20
on "$drained" netctl resume "$drained"
assert_eq "$(front)" "$dead"
cluster kill "$dead"
taken() { [ -n "$(front)" ] && [ "$(front)" != "$dead" ] && client_knows "$(mac_of "$(front)")"; }
wait_for "a new director" 3 taken
wait_get "$ASK" history "map(select(.event == \"director\" and .detail == \"replaces $dead\"))[-1] | .node + \": \" + .cause" \
	"$drained: the node was not heard, or the directors were balanced"
lines=$(wc -l <"$TMP/count")
counts_on() { [ "$(wc -l <"$TMP/count")" -gt $((lines + 20)) ]; }
wait_for "the client makes progress" 5 counts_on
count_end

step "the director keeps its role while netd is stopped, even if the lease needs no extension"
on "$ASK" netctl vip del $VIP6 # A second VIP could be balanced at any moment.
cluster start "$dead"
wait_get "$dead" nodes 'all(.[]; .state == "up")' true 30
on "$ASK" netctl set lease_ms 20000
was=$(front)
ASK=$(printf 'n%s\n' 1 2 3 | grep -vx "$was" | head -n 1)
wait_get "$was" nodes ".[] | select(.node == \"$was\").lease_left_ms > 15000" true 20
cluster netd "$was" stop
assert_eq "$(get "$ASK" nodes ".[] | select(.node == \"$was\").away")" true
cluster netd "$was" start
wait_get "$ASK" nodes 'any(.[]; .away)' false 20
assert_eq "$(front)" "$was"
