#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Behind a front, too, new clients of a server whose node is silent go to the others long before it is declared dead, also when that
# node is the front. When it lives after all, no connection breaks.
. "${TEST_TOP:?}/tests/net/networks.sh"
FLOOD=0 cluster_up 5
cluster_form 5
on n1 netctl vip add $VIP/24 --mode front
UDP=$VIP
. "$TEST_TOP/tests/net/shared.sh"
on n1 netctl set lease_ms 10000 # only the pulse can be so fast
netd_signal() { on "$1" sh -c "kill -$2 \$(pidof netd)"; }
misses() { cluster log "$1" | has "$2 is silent"; }

FRONT=$(front)
mapfile -t servers < <(printf 'n%s\n' 1 2 3 4 5 | grep -vx "$FRONT")
ASK=$FRONT
for node in "${servers[@]}"; do serve "$node"; done
wait_for "new clients for all" 20 clients_say "${servers[*]}" who $VIP
assert_eq "$(clients hold $VIP)" "${servers[*]}"

step "a false alarm: the netd of the server that is asked first stands still"
clients load $VIP
clients murmur
netd_signal "${servers[0]}" STOP
wait_for "the front to miss it" 5 misses "$FRONT" "${servers[0]}"
clients hold $VIP
assert_eq "$(clients check)" "on: ${servers[*]}"
netd_signal "${servers[0]}" CONT
clients flows
assert_eq "$(clients check)" "on: ${servers[*]}"
assert_eq "$(clients end)" "" "whose connections broke"
clients release

step "a power cut of that server: connections are made, and looked for, past it"
served_soon_after_cut "${servers[0]}"
assert_eq "$(clients hold $VIP)" "${servers[*]:1}"
wait_get "$FRONT" nodes ".[] | select(.node == \"${servers[0]}\").state" dead 30

step "a power cut of the front, which has a server, too"
serve "$FRONT"
wait_for "new clients for all" 20 clients_say "$(printf '%s\n' "$FRONT" "${servers[@]:1}" | sort | xargs)" who $VIP
served_soon_after_cut "$FRONT"
assert_eq "$(clients check)" "on: ${servers[*]:1}"
