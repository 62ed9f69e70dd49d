#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Some NICs drop their link for seconds when an XDP program is attached or detached. Verify that with "xdp =
# turns" the nodes do this one at a time, and that none loses its lease.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
tmpdir
for node in n1 n2 n3; do
	on $node sh -c 'echo "xdp = turns" >>/etc/netssi/netd.conf'
	cluster netd $node stop
	cluster netd $node start
done
cluster_form

# Emulate such NICs at the peer end of each node's veth pair: take the link down for 3 s whenever the XDP
# program changes.
# shellcheck disable=SC2016
cluster segment bash -c '
	program() { nsenter -t "$(cat "/mnt/$1/init")" -n ip -o link show eth0 | grep -o "prog/xdp id [0-9]*"; }
	card()
	{
		local was="" is
		while :; do
			is=$(program "$1")
			if [ "$is" != "$was" ]; then
				echo "$1 down"
				ip link set "v${1#n}" down
				sleep 3
				ip link set "v${1#n}" up
				echo "$1 up"
				was=$is
			fi
			sleep 0.05
		done
	}
	for node in n1 n2 n3; do
		card $node &
	done
	wait' >"$TMP/cards" 2>/dev/null &
cards=$!

# one_by_one N: check that there were N link outages and that none overlapped.
one_by_one()
{
	assert_eq "$(grep -c down "$TMP/cards")" "$1" "links that went down: $(tr '\n' ' ' <"$TMP/cards")"
	paste -d ' ' - - <"$TMP/cards" | while read -r node down same up; do
		[ "$node $down $up" = "$same down up" ] || fail "two links were down at once: $(tr '\n' ' ' <"$TMP/cards")"
	done
}
nobody_died()
{
	local node
	for node in n1 n2 n3; do
		! grep -E 'no lease|declared dead|is dead' "$NETDIR/log/$node/netd.log" || fail "$node"
	done
}

step "adding a VIP attaches XDP on one node at a time"
expose
assert_eq "$(get n2 vips '.[0].nodes | map("\(.node) \(.state) \(.xdp)") | join(", ")')" \
	"n1 up native, n2 up native, n3 up native"
one_by_one 3
nobody_died
on client ping -q -c 2 -i 0.2 -W 2 $VIP

step "no node was the leader while its link was down"
for node in n1 n2 n3; do
	turn=$(grep -o 'set in this node.s turn; .* leads' "$NETDIR/log/$node/netd.log")
	assert_match "$turn" '; n[1-3] leads'
	[[ $turn != *"; $node leads" ]] || fail "$node was the leader while its link was down"
done

step "adding a second VIP and restarting netd cause no link outage"
on n1 netctl vip add 10.77.0.101/24
cluster netd n2 stop
cluster netd n2 start
wait_get n2 vips '.[0].nodes[] | select(.node == "n2") | "\(.state) \(.xdp)"' "up native"
one_by_one 3

step "leases return to their normal length"
short_lease() { [ "$(get n3 status '.. | objects | .lease_left_ms // empty' | head -n 1)" -le 2000 ]; }
wait_for "n3 has the cluster's lease" 20 short_lease

step "removing the last VIP detaches XDP on one node at a time"
on n1 netctl vip del 10.77.0.101
on n1 netctl vip del $VIP
no_programs()
{
	local node
	for node in n1 n2 n3; do
		on $node ip link show eth0 | lacks prog/xdp || return 1
	done
}
wait_for "no interface has a program" 40 no_programs
came_up() { [ "$(grep -c up "$TMP/cards")" -ge "$1" ]; }
wait_for "the last link is up" 10 came_up 6
one_by_one 6
nobody_died

step "xdp = off disables XDP on one node"
on n1 sed -i 's/^xdp.*/xdp = off/' /etc/netssi/netd.conf
cluster netd n1 stop
cluster netd n1 start
on n2 sed -i 's/^xdp.*/xdp = on/' /etc/netssi/netd.conf
cluster netd n2 stop
cluster netd n2 start
kill $cards
expose
assert_eq "$(get n2 vips '.[0].nodes[:2] | map("\(.node) \(.state) \(.xdp)") | join(", ")')" \
	"n1 up none, n2 up native"
on client ping -q -c 2 -i 0.2 -W 2 $VIP
