#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A backend must not reset unknown connections while a former director may still send its clients to another
# backend. Verify this, and that resets resume afterwards, even if the node cannot expose another VIP.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
FLOOD=0 cluster_up 4
cluster_form 4
on n1 netctl vip add $VIP/24 --mode front
. "$TEST_TOP/tests/net/support/shared.sh"
on n1 netctl set lease_ms 60000 # Prevent any node from being declared dead.
on n1 netctl set share_forget_ms 1000
netd_signal() { on "$1" sh -c "kill -$2 \$(pidof netd)"; }
resets() { wait_for "unknown connections are reset" 20 clients_say all strays $VIP; }

keep_director
former=$(front)
mapfile -t servers < <(printf 'n%s\n' 1 2 3 4 | grep -vx "$former")
ASK=${servers[0]}
for node in "${servers[@]}"; do serve "$node"; done
wait_for "new clients for all" 20 clients_say "${servers[*]}" who $VIP
resets

step "netd on the director is stopped, and the backup director takes over"
netd_signal "$former" STOP
another_front() { [ "$(front)" != "$former" ]; }
wait_for "a new director" 30 another_front
on "$ASK" netctl drain "$former" # Otherwise this node would become the backup director.
wait_for "new clients for all" 20 clients_say "${servers[*]}" who $VIP
for _ in 1 2 3 4 5; do
	assert_eq "$(clients strays $VIP)" none "unknown connections that are reset"
done
netd_signal "$former" CONT
resets

step "a port on a second VIP is load-balanced while one node has no link for that VIP"
for number in 1 2 3 4; do
	on n$number sh -ec "ip link add side link eth0 type macvlan mode bridge; ip addr add 10.78.0.$number/24 dev side; ip link set side up"
done
on n1 netctl vip add 10.78.0.100/24 --mode front --publish-all | has 'the director is'
rings() { get "$ASK" "ports :8000" '[.[] | select(.vip == "10.78.0.100")] | length' | has -x 3; }
wait_for "servers on the second address" 20 rings
on "$ASK" ip link set side down
withdrawn() { on "$ASK" ip route show table all | lacks 10.78.0.100; }
wait_for "the address to be withdrawn" 20 withdrawn
resets
on "${servers[1]}" ssi-run --detach --share --name other nc -lk 10.78.0.100 8001
wait_get "$ASK" "ports :8001" '.[0].share' 100 20
clients who $VIP # This takes several heartbeat intervals.
resets
