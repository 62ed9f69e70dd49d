#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that when a backend's node stops sending heartbeats, new clients go to the other backends long
# before the node is declared dead. If the node is still alive, no connection may break.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
VIP_MODE=shared cluster_vip
tmpdir
UDP=$VIP
. "$TEST_TOP/tests/net/support/shared.sh"
on n1 netctl set lease_ms 10000 # With this long lease, only heartbeats can detect a failure in time.
alarms() { cluster log "$1" | grep -c "$2 is unreachable: other backends" || :; }
alarmed() { [ "$(alarms "$1" "$2")" -gt "$3" ]; }
netd_signal() { on "$1" sh -c "kill -$2 \$(pidof netd)"; }

for node in n1 n2 n3; do serve $node; done
shares "n1:33 n2:33 n3:33"
step "hash buckets settle: each has one backend and needs no socket lookup"
on n1 netctl set share_forget_ms 1000
settled()
{
	local port
	for port in $(seq 50001 50030); do
		get n1 "explain 10.77.0.250:$port $VIP:8000" '.[0].nodes[].reason'
	done | sort | uniq -c | xargs | has -ix '60 group.elsewhere 30 group.here'
}
wait_for "the hash buckets settle" 20 settled
on n1 netctl set share_forget_ms 120000
assert_eq "$(clients hold $VIP)" "n1 n2 n3"

for node in n3 n1; do
	step "false alarm: netd on $node is stopped, but its backend keeps running"
	others=$([ $node = n1 ] && echo n2 n3 || echo n1 n2)
	before=$(alarms n2 $node)
	clients load $VIP
	netd_signal $node STOP
	wait_for "n2 misses the heartbeats of $node" 5 alarmed n2 $node "$before"
	# The node's kernel still answers new clients. Drop its SYN-ACKs so that clients connect to the
	# backup backends and leave half-open connections on this node.
	on $node nft 'add table inet late; add chain inet late out { type filter hook output priority 0; }
		add rule inet late out tcp sport 8000 tcp flags syn,ack / syn,ack drop'
	assert_eq "$(clients hold $VIP)" "$others"
	on $node nft delete table inet late
	clients flows
	assert_eq "$(clients check)" "on: n1 n2 n3"
	netd_signal $node CONT
	clients flows
	assert_eq "$(clients check)" "on: n1 n2 n3"
	assert_empty clients end
done

step "connections accepted by backup backends survive a netd restart and weight changes"
clients load $VIP
cluster netd n2 kill
cluster netd n2 start
wait_for "a change" 10 on n1 netctl weight web@n2 0
wait_for "n2 to have no new clients" 20 clients_say "n1 n3" who $VIP
on n1 netctl weight web@n2 100
wait_for "n2 to have new clients" 20 clients_say "n1 n2 n3" who $VIP
assert_eq "$(clients check)" "on: n1 n2 n3"
assert_empty clients end
clients release

step "after a power failure of the leader, new clients are served within 300 ms"
hears_n2() { cluster log "$1" | has 'heartbeats from n2 have resumed'; }
for node in n1 n3; do wait_for "n2 has loaded its data path again" 20 hears_n2 $node; done
# A SYN that meets one of the half-open connections from above is repeated, and would count as unanswered.
on client sh -c 'echo 10000 32000 >/proc/sys/net/ipv4/ip_local_port_range'
served_soon_after_cut "$(get n1 status '.[0].leader')"
