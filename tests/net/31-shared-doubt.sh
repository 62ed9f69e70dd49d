#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A server resets no connection that it does not know while a former front may send clients past it. Such doubt ends,
# also beside an address that a node cannot expose.
. "${TEST_TOP:?}/tests/net/networks.sh"
FLOOD=0 cluster_up 4
cluster_form 4
on n1 netctl vip add $VIP/24 --mode front
. "$TEST_TOP/tests/net/shared.sh"
on n1 netctl set lease_ms 60000 # nobody dies
on n1 netctl set share_forget_ms 1000
netd_signal() { on "$1" sh -c "kill -$2 \$(pidof netd)"; }
resets() { wait_for "strangers to be reset" 20 clients_say all strays $VIP; }

former=$(front)
mapfile -t servers < <(printf 'n%s\n' 1 2 3 4 | grep -vx "$former")
ASK=${servers[0]}
for node in "${servers[@]}"; do serve "$node"; done
wait_for "new clients for all" 20 clients_say "${servers[*]}" who $VIP
resets

step "the front's netd stands still, and its deputy takes over"
netd_signal "$former" STOP
another_front() { [ "$(front)" != "$former" ]; }
wait_for "another front" 30 another_front
on "$ASK" netctl drain "$former" # else it is the deputy now
wait_for "new clients for all" 20 clients_say "${servers[*]}" who $VIP
for _ in 1 2 3 4 5; do
	assert_eq "$(clients strays $VIP)" none "strangers that are reset"
done
netd_signal "$former" CONT
resets

step "a port of another address is shared while one node has no link for it"
for number in 1 2 3 4; do
	on n$number sh -ec "ip link add side link eth0 type macvlan mode bridge; ip addr add 10.78.0.$number/24 dev side; ip link set side up"
done
on n1 netctl vip add 10.78.0.100/24 --mode front | has 'its front is'
rings() { get "$ASK" "ports :8000" '[.[] | select(.vip == "10.78.0.100")] | length' | has -x 3; }
wait_for "servers on the second address" 20 rings
on "$ASK" ip link set side down
withdrawn() { ! on "$ASK" ip route show table all | has 10.78.0.100; }
wait_for "the address to be withdrawn" 20 withdrawn
resets
on "${servers[1]}" ssi-run --detach --share --name other nc -lk 10.78.0.100 8001
wait_get "$ASK" "ports :8001" '.[0].share' 100 20
clients who $VIP # several pulses
resets
