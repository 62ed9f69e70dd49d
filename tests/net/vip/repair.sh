#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that netd restores the kernel state that a VIP needs when another program deletes it, and leaves
# unrelated routes alone.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir
mac=$(get n1 vips '.[0].mac')

rule_there() { on n1 ip rule | has "to $VIP lookup 7946"; }
local_there() { on n1 ip route show table local | has "^local $VIP "; }
neigh_there() { on n1 ip neigh show nud permanent | has "^$VIP dev eth0 lladdr $mac"; }
filter_there() { on n1 bridge fdb show dev eth0 | has -i "^$mac .*self"; }
up_on_n1() { same_value n1 vips '.[0].nodes[] | select(.node == "n1").state' up; }
all_there() { rule_there && local_there && neigh_there && filter_there; }

step "rule, route, neighbour entry and MAC filter are installed"
wait_for "the VIP's kernel state is complete" 5 all_there
on n1 ip route add 192.0.2.0/24 dev eth0

step "a deleted routing rule is restored"
on n1 ip rule del table 7946
wait_for "the rule is back" 2 rule_there

full || exit 0
step "the rule is restored without breaking a connection, and the repair is logged"
redis n2 >/dev/null
wait_get n1 "ports :6379" '.[0].node' n2
on n1 count-client -i 2 $VIP >"$TMP/inside" 2>&1 &
inside=$!
wait_for "a program counts" 5 grep -q '^[0-9]' "$TMP/inside"
for ((i = 0; i < 10; i++)); do
	on n1 ip rule del table 7946
	wait_for "the rule is back" 2 rule_there
done
on n1 pkill -TERM -x count-client
wait $inside || fail "the connection of a program here broke: $(tail -n 2 "$TMP/inside")"
has 'were deleted; restoring them' <"$NETDIR/log/n1/netd.log"

step "deleted routes are restored"
on n1 ip route flush table local proto 77
on n1 ip route flush table 7946
wait_for "the local route is back" 2 local_there
on n1 ip route flush table 7947
on n1 ip route flush table 7948
on n1 ip rule del table 7947
sources_there() { on n1 ip rule | has 'fwmark 0x68 .*lookup 7947' && on n1 ip route show table 7947 | has "^$VIP .* src $VIP" && on n1 ip route show table 7948 | has " src $VIP"; }
wait_for "the routes for source ports are back" 5 sources_there
wait_for "n1 reaches the address" 2 on n1 ping -q -c 1 -W 1 $VIP

step "a deleted neighbour entry and MAC filter are restored"
on n1 ip neigh flush dev eth0 nud permanent
wait_for "the neighbour is back" 2 neigh_there
on n1 bridge fdb del "$mac" dev eth0 self
wait_for "the filter is back" 2 filter_there

step "the ssi-hold device is restored after it is deleted or set down"
hold_there() { on n1 sh -c 'bpftool net show dev ssi-hold 2>/dev/null | grep -q dip_tc_tap && ip link show ssi-hold up | grep -q ssi-hold'; }
assert hold_there
on n1 ip link del ssi-hold
wait_for "the hold device is back, with its program" 3 hold_there
on n1 ip link set ssi-hold down
wait_for "the hold device is up again" 3 hold_there

step "the application cgroup is re-created after it is removed while empty"
on n1 rmdir /sys/fs/cgroup/ssi.slice
wait_for "the cgroup is re-created" 5 on n1 test -d /sys/fs/cgroup/ssi.slice
hooks_there() { on n1 bpftool cgroup list /sys/fs/cgroup/ssi.slice | has dip_sockops; }
wait_for "the cgroup's BPF programs are reattached" 5 hooks_there
on n1 ssi-run --detach --name web nc -lk 0.0.0.0 7001
wait_get n2 "ports :7001" '.[0].node' n1

step "the VIP stays up with 2000 local addresses and constant address changes"
# shellcheck disable=SC2016
on n1 sh -c 'for i in $(seq 0 999); do
		echo "addr add 192.0.$((i / 250 + 2)).$((i % 250 + 1))/32 dev lo"
		echo "addr add 2001:db8::$i/128 dev lo nodad"
	done | ip -batch -'
on n1 sh -c 'while :; do
		echo "addr add 198.51.100.1/32 dev lo"
		echo "addr add 2001:db8:1::1/128 dev lo nodad"
		echo "addr del 198.51.100.1/32 dev lo"
		echo "addr del 2001:db8:1::1/128 dev lo"
	done | exec ip -batch -' &
churn=$!
on client ping -q -c 30 -i 0.1 -W 2 $VIP >"$TMP/ping"
has ' 0% packet loss' <"$TMP/ping" || fail "the address was away: $(cat "$TMP/ping")"
assert up_on_n1
cluster log n1 | lacks withdrawn || fail "the address was withdrawn"
# During the address changes, netd still restores deleted rules and can add a VIP.
on n1 ip rule del table 7946
wait_for "the rule is back" 5 rule_there
on n2 netctl vip add 10.77.0.101/24
on client ping -q -c 2 -i 0.2 -W 2 10.77.0.101
on n2 netctl vip del 10.77.0.101
on n1 pkill -x ip
wait $churn || :
on n1 sh -c 'ip addr flush dev lo scope global; ip -6 addr flush dev lo scope global'

step "the interface goes down and comes up with a different MAC address"
on n1 sh -c 'ip link set eth0 down; ip link set eth0 address 52:54:00:77:01:01; ip link set eth0 up'
wait_for "the address is exposed again" 20 up_on_n1
wait_for "everything is back" 5 all_there
wait_get n2 vips '.[0].nodes[] | select(.node == "n1").mac' 52:54:00:77:01:01 10
on client ping -q -c 2 -i 0.2 -W 2 $VIP

step "the interface is renamed"
on n1 sh -c 'ip link set eth0 down; ip link set eth0 name lan0; ip link set lan0 up'
wait_get n2 vips '.[0].nodes[] | select(.node == "n1") | "\(.dev) \(.state)"' "lan0 up" 20
on n1 sh -c 'bpftool net show dev lan0 | grep -q dip_tc_in'
on client ping -q -c 2 -i 0.2 -W 2 $VIP
on n1 sh -c 'ip link set lan0 down; ip link set lan0 name eth0; ip link set eth0 up'
wait_for "the address is exposed again" 20 up_on_n1

step "vip del restores the first rule and keeps unrelated routes"
on n1 ip route add 192.0.2.0/24 dev eth0 2>/dev/null || :
on n1 netctl vip del $VIP
wait_for "the rule of table local is first again" 5 on n1 sh -c "ip rule | grep -q '^0:.from all lookup local'"
on n1 ip rule | lacks 'proto 77' || fail "a rule is left"
on n1 ip route | has 192.0.2.0/24
assert_eq "$(on n1 sysctl -n net.ipv4.conf.eth0.accept_local)" 0 "accept_local"
assert_eq "$(on n1 sh -c 'ls /sys/fs/bpf/netssi 2>/dev/null | wc -l')" 0 "pins"
