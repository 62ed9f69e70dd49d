#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify in director mode that when a backend's node stops sending heartbeats, new clients go to the other
# backends long before the node is declared dead, even if that node is the director. If the node is still
# alive, no connection may break.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
FLOOD=0 cluster_up 5
cluster_form 5
on n1 netctl vip add $VIP/24 --mode front
UDP=$VIP
. "$TEST_TOP/tests/net/support/shared.sh"
on n1 netctl set lease_ms 10000 # With this long lease, only heartbeats can detect a failure in time.
netd_signal() { on "$1" sh -c "kill -$2 \$(pidof netd)"; }
misses() { cluster log "$1" | has "$2 is unreachable: other backends"; }

keep_director
FRONT=$(front)
mapfile -t servers < <(printf 'n%s\n' 1 2 3 4 5 | grep -vx "$FRONT")
ASK=$FRONT
for node in "${servers[@]}"; do serve "$node"; done
wait_for "new clients for all" 20 clients_say "${servers[*]}" who $VIP
assert_eq "$(clients hold $VIP)" "${servers[*]}"

step "false alarm: netd is stopped on the backend that is first in the lookup order"
clients load $VIP
clients murmur
netd_signal "${servers[0]}" STOP
wait_for "the director misses the backend's heartbeats" 5 misses "$FRONT" "${servers[0]}"
clients hold $VIP
assert_eq "$(clients check)" "on: ${servers[*]}"
netd_signal "${servers[0]}" CONT
clients flows
assert_eq "$(clients check)" "on: ${servers[*]}"
assert_empty clients end
clients release

step "that backend loses power, and new connections and socket lookups bypass it"
served_soon_after_cut "${servers[0]}"
assert_eq "$(clients hold $VIP)" "${servers[*]:1}"
wait_get "$FRONT" nodes ".[] | select(.node == \"${servers[0]}\").state" dead 30

step "the director, which also runs a backend, loses power"
serve "$FRONT"
wait_for "new clients for all" 20 clients_say "$(printf '%s\n' "$FRONT" "${servers[@]:1}" | sort | xargs)" who $VIP
served_soon_after_cut "$FRONT"
assert_eq "$(clients check)" "on: ${servers[*]:1}"
