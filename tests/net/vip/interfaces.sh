#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test nodes with two interfaces, one with a VLAN-style name, and an IPv4 and an IPv6 VIP on each. Every VIP
# must be reachable from the client and from all nodes.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
cluster_up
# shellcheck disable=SC2016
cluster segment bash -ec '
	ip link add br1 type bridge mcast_snooping 0 forward_delay 0
	ip link set br1 up
	for node in n1 n2 n3 client; do
		ip link add "w$node" type veth peer name eth1.7 netns "$(cat "/mnt/$node/init")"
		ip link set "w$node" master br1 up
	done'
i=0
for node in n1 n2 n3 client; do
	i=$((i + 1))
	on $node sh -c "ip link set eth1.7 up; ip addr add 10.78.0.$i/24 dev eth1.7; ip addr add fd78::$i/64 dev eth1.7 nodad"
done
cluster_vip
OTHER=10.78.0.100
on n1 netctl vip add fd77::100/64
on n1 netctl vip add $OTHER/24
on n1 netctl vip add fd78::100/64
all="$VIP [fd77::100] $OTHER [fd78::100]"
assert_eq "$(get n2 vips '[.[] | "\(.addr) \(.dev) \(.state)"] | sort | join(", ")')" \
	"$VIP eth0 up, $OTHER eth1.7 up, fd77::100 eth0 up, fd78::100 eth1.7 up"

# answer NODE ADDRESS: connect from NODE and print the responses of the TCP and UDP servers.
answer()
{
	local try
	on "$1" timeout 30 socat -u "tcp:$2:8001,connect-timeout=20" -
	# One second is normally enough, but the machine may be busy.
	for try in 1 5; do
		! echo "$1" | on "$1" timeout 10 socat -t $try - "udp:$2:5353" | grep . || return 0
	done
} 2>/dev/null

step "TCP and UDP servers answer on all VIPs"
on n1 ssi-run --detach --name tcp socat tcp6-listen:8001,ipv6only=0,fork 'exec:cat /etc/nodename'
for vip in $all; do
	family=4
	[ "${vip#\[}" = "$vip" ] || family=6
	on n1 ssi-run --detach --name "udp-${vip//[!0-9]/}" socat udp$family-recvfrom:5353,bind=$vip,fork exec:cat
done
wait_get n3 "ports :8001" '[.[].node] | join(" ")' "n1 n1 n1 n1"
wait_get n3 "ports :5353/udp" '[.[].node] | join(" ")' "n1 n1 n1 n1"

# answered NODE ADDRESS...: check TCP, UDP and ping from NODE to each address.
answered()
{
	local node=$1 vip
	shift
	for vip; do
		assert_eq "$(answer $node $vip)" "n1"$'\n'"$node" "$vip from $node"
		on $node ping -q -c 1 -W 1 "$(tr -d '[]' <<<"$vip")" >/dev/null || fail "no echo of $vip to $node"
	done
}
# Run the checks from the client and all nodes in parallel.
answered_all()
{
	local node pids=()
	for node in client n1 n2 n3; do
		answered $node "$@" &
		pids+=($!)
	done
	for node in "${pids[@]}"; do
		wait "$node"
	done
}
answered_all $all

step "an unowned port is refused on every VIP"
for node in client n1 n2 n3; do
	for vip in $all; do
		assert_fails 1 on $node timeout 3 nc -z -w 2 "$(tr -d '[]' <<<"$vip")" 22
	done
done

step "removing one VIP does not affect the others"
on n2 netctl vip del fd78::100
answered_all $VIP "[fd77::100]" $OTHER

step "the director on the second network, where the nodes have different MACs, fails over on link loss"
for node in n1 n2 n3; do
	cluster segment bridge link set dev w$node flood off
done
on n1 netctl vip add $OTHER/24 --mode front
front() { get n1 vips ".[] | select(.addr == \"$OTHER\").front"; }
keep_director $OTHER
was=$(front)
answered_all $OTHER
[ "$was" != n1 ] || on n1 netctl migrate tcp n2
cluster segment ip link set "w$was" down
another() { [ -n "$(front)" ] && [ "$(front)" != "$was" ]; }
wait_for "a new director" 5 another
wait_for "an answer" 5 on client nc -z -w 1 $OTHER 8001
{ on n1 netctl status || :; } | has "clients cannot reach $OTHER on node $was: the interface has no link"
