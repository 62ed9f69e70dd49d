#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Clients reuse their source ports while the former backend still has sockets with those address pairs, in several states.
# Verify that the new backend serves them, over IPv4 and IPv6, from outside and from each kind of node.
. "${TEST_TOP:?}/tests/net/support/reused_ports.sh"
parts shared front tunnel

has_states()
{
	local states
	states=$(on "$1" ss -Htan sport = :8000 | awk '{ print $1 }' | sort -u | xargs)
	[ "$states" = "CLOSE-WAIT ESTAB FIN-WAIT-2 LISTEN TIME-WAIT" ]
}
all_clients() { for from in client n1 n2 n3; do leave all "$1" $from; done; }

for mode in "${PARTS[@]}"; do
	reuse_cluster "$mode"
	long_lease
	serve n1 --share
	serve n2 --share
	listeners 4

	step "$mode: the clients alternate between two backends"
	for pair in "n1 n2" "n2 n1" "n1 n2"; do
		only "${pair% *}" "${pair#* }"
		all_clients "${pair% *}"
		wait_for "sockets in all states" 5 has_states "${pair% *}"
	done

	step "$mode: a backend migrates and leaves closed connections whose address pairs the other backend uses"
	only n2 n1
	hold orphan,time-wait
	on n1 netctl migrate web@n1 n3
	assert [ "$(get n1 flows 'map(select(.client_port | . >= 20004 and . < 20008) | select(.client == "10.77.0.250")) | length')" = 4 ]
	held n2
	cluster down
	unset CLUSTER
done
