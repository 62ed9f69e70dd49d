#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# New clients of a server whose node is silent go to the others long before it is declared dead. When it lives after all, no
# connection breaks.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
UDP=$VIP
. "$TEST_TOP/tests/net/shared.sh"
on n1 netctl set lease_ms 10000 # only the pulse can be so fast
alarms() { cluster log "$1" | grep -c "$2 is silent" || :; }
alarmed() { [ "$(alarms "$1" "$2")" -gt "$3" ]; }
netd_signal() { on "$1" sh -c "kill -$2 \$(pidof netd)"; }

for node in n1 n2 n3; do serve $node; done
shares "n1:33 n2:33 n3:33"
step "shares settle: each has one member, who looks for no socket"
on n1 netctl set share_forget_ms 1000
settled()
{
	local port
	for port in $(seq 50001 50030); do
		get n1 "explain 10.77.0.250:$port $VIP:8000" '.[0].nodes[].reason'
	done | sort | uniq -c | xargs | has -ix '60 group.elsewhere 30 group.here'
}
wait_for "settled shares" 20 settled
on n1 netctl set share_forget_ms 120000
assert_eq "$(clients hold $VIP)" "n1 n2 n3"

for node in n3 n1; do
	step "a false alarm: the netd of $node stands still, its server does not"
	others=$([ $node = n1 ] && echo n2 n3 || echo n1 n2)
	before=$(alarms n2 $node)
	clients load $VIP
	netd_signal $node STOP
	wait_for "n2 to miss $node" 5 alarmed n2 $node "$before"
	# Its kernel answers new clients, too. These hear only the stand-ins, and leave it with handshakes that are never confirmed.
	on $node nft 'add table inet late; add chain inet late out { type filter hook output priority 0; }
		add rule inet late out tcp sport 8000 tcp flags syn,ack / syn,ack drop'
	assert_eq "$(clients hold $VIP)" "$others"
	on $node nft delete table inet late
	clients flows
	assert_eq "$(clients check)" "on: n1 n2 n3"
	netd_signal $node CONT
	clients flows
	assert_eq "$(clients check)" "on: n1 n2 n3"
	assert_eq "$(clients end)" "" "whose connections broke"
done

step "what the stand-ins took outlives a new netd, and changes of weights"
clients load $VIP
cluster netd n2 kill
cluster netd n2 start
wait_for "a change" 10 on n1 netctl weight web@n2 0
wait_for "n2 to have no new clients" 20 clients_say "n1 n3" who $VIP
on n1 netctl weight web@n2 100
wait_for "n2 to have new clients" 20 clients_say "n1 n2 n3" who $VIP
assert_eq "$(clients check)" "on: n1 n2 n3"
assert_eq "$(clients end)" "" "whose connections broke"
clients release

step "a power cut of the leader: new clients are served within 300 ms"
served_soon_after_cut "$(get n1 status '.[0].leader')"
