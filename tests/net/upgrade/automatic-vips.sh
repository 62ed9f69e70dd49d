#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# COMPAT(0.6): that release floods a VIP in the mode `auto`. Verifies that the first upgraded node gives such a VIP a
# director on all nodes, without a lost connection or datagram, and that no node of 0.6 returns to flooding.
. "${TEST_TOP:?}/tests/net/support/bystander.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
cluster_up
cluster_vip
long_lease
tmpdir
SHARED=10.77.0.101
on n1 netctl vip add $SHARED/24 --mode shared
on n1 netctl vip add $VIP6/64
wait_get n1 vips 'all(.way == "shared")' true

redis n1
on n2 ssi-run --detach --name echo count-udp -l $VIP 5354
wait_for "an answer" 5 answers
wait_get n1 "ports :5354/udp" '.[0].node' n2
count_begin -i 2 -c 5
on client count-udp -i 5 $VIP 5354 >"$TMP/udp" &
datagrams=$!
wait_for "answers" 10 grep -q , "$TMP/udp"
answers6() { [ "$(on client timeout 2 redis-cli -h $VIP6 PING)" = PONG ]; }
assert answers6
bystander_begin
is_flooded() { [ "$(bystander_saw)" -gt 0 ]; }
wait_for "a flooded packet" 5 is_flooded

has_directors()
{
	local node address
	for node in n1 n2 n3; do
		wait_get $node vips "all(.state == \"up\" and if .addr == \"$SHARED\" then .way == \"shared\"
			else .mode == \"auto\" and .way == \"front\" and .front != \"\" end)" true 20
	done
	knows_director() { client_knows "$(mac_of "$(front "$1")")" "$1"; }
	for address in $VIP $VIP6; do wait_for "the client learns the director of $address" 5 knows_director "$address"; done
}

step "the first upgraded node ends the flooding"
upgrade n3
has_directors
bystander_forget

step "the nodes of 0.6 keep the director, even without that node's netd"
cluster netd n3 stop
sleep 12 # They would return to the shared MAC after three tests, which are 3 s apart.
cluster netd n3 start
has_directors
assert answers6
bystander_saw_nothing

for node in n1 n2; do
	step "$node is upgraded"
	upgrade $node
	has_directors
done

step "a node returns to 0.6"
upgrade n1 released
has_directors
assert answers6
bystander_saw_nothing
on client pkill -TERM -x count-udp
wait $datagrams || fail "$(tail -n 1 "$TMP/udp")"
count_end

step "a VIP that a node of 0.6 adds gets a director, and one from the upgraded node never has the shared MAC"
# A mixed cluster refuses a VIP that would publish existing applications.
for app in redis-server echo; do on n3 netctl signal $app KILL; done
wait_for "the applications are gone" 10 apps_are_gone
on n1 netctl vip add 10.77.0.102/24
on client tcpdump -lni eth0 --immediate-mode arp src 10.77.0.103 >"$TMP/arp" 2>"$TMP/tcpdump" &
wait_for "tcpdump listens" 5 grep -q 'listening on' "$TMP/tcpdump"
on n3 netctl vip add 10.77.0.103/24
has_directors
wait_for "an announcement" 5 grep -q is-at "$TMP/arp"
on client pkill -x tcpdump
lacks "$(get n1 vips '.[] | select(.addr == "10.77.0.103").mac')" "$TMP/arp" || fail "a node has announced the shared MAC"
