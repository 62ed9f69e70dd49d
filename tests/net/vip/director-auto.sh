#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verify that `--mode auto` adapts to the switch while a client is connected. netd selects a director when a
# switch port stops flooding or storm control drops frames, and returns to the shared MAC afterwards. A
# partition between two nodes must not trigger a change.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
cluster_up
cluster_vip
tmpdir
way_is() { wait_get n1 vips '.[0].way' "$1" "$2"; }
assert_eq "$(get n1 vips '.[0] | "\(.way), \(.why), \(.front)"')" "shared, all nodes receive frames sent to the shared MAC, "
mac=$(get n1 vips '.[0].mac')
redis n2
on n2 ssi-run --detach --name echo count-udp -l $VIP 5354
wait_for "an answer" 5 answers
count_begin -i 100 -s 60000 # the switch drops frames for several seconds, and TCP then backs off

for deaf in n2 n1; do
	step "$deaf receives no flooded frames"
	flooding off $deaf
	way_is front 5
	assert_match "$(get n1 vips '.[0].why')" "^$deaf received 0 of 20 frames"
	wait_for "an answer" 5 answers
	flooding on $deaf
	way_is shared 15
	wait_for "the client knows the shared MAC" 2 client_knows "$mac"
	wait_get n1 vips '.[0].front' ''
done

step "the operator changes the mode under traffic"
on client count-udp -i 5 $VIP 5354 >"$TMP/udp" &
datagrams=$!
wait_for "answers" 10 grep -q , "$TMP/udp"
for mode in front:front tunnel:front shared:shared auto:shared; do
	assert_eq "$(get n2 "vip add $VIP/24 --mode ${mode%:*}" '.[0] | "\(.mode):\(.way) \(.changed)"')" "$mode true"
	assert answers
done
on client pkill -TERM -x count-udp
wait $datagrams || fail "$(tail -n 1 "$TMP/udp")"

step "a partition between two nodes does not change the mode"
changes() { cluster log n1 | grep -c 'switches to director mode'; }
before=$(changes)
cluster cut n2 n3
on n3 timeout 60 tcpdump -qni eth0 -c 80 ether proto 0x88b5 and ether src "$(mac_of n1)" >/dev/null # Wait for four rounds of probes.
cluster heal n2 n3
assert_eq "$(changes)" "$before" "switches to director mode"

step "storm control passes the probes but drops client traffic"
storm_control "$mac" 300
on client count-udp -i 1 $VIP 5354 >/dev/null &
datagrams=$!
way_is front 10
assert_match "$(get n1 vips '.[0].why')" 'received [1-9][0-9]* of [0-9]* frames a second'
on client pkill -TERM -x count-udp
wait $datagrams || : # The client has lost datagrams, so it fails.

step "no datagrams are lost in director mode"
wait_for "the client learns the director's MAC" 2 client_knows "$(mac_of "$(front)")"
on client timeout --preserve-status 2 count-udp -i 1 $VIP 5354 | tail -n 1

step "the VIP returns to the shared MAC when storm control is removed"
storm_control "$mac"
way_is shared 45
count_end
