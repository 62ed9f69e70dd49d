#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that status and the metrics name the node and the cause when clients cannot reach a VIP, and that
# they stay quiet when clients can.
. "${TEST_TOP:?}/tests/net/support/host.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
cluster_up
on n2 sh -c 'echo "metrics = 127.0.0.1:9478" >>/etc/netssi/netd.conf'
cluster netd n2 stop
cluster netd n2 start
cluster_form
long_lease
on n1 netctl vip add $VIP/24 --mode shared
on n1 netctl vip add $VIP6/64 --mode shared

problems() { { on n1 netctl status -j || :; } | jq -r '.[0].problems[].problem'; }
reports() { problems | has "clients cannot reach $1"; }
reported() { wait_for "status reports: $1" 60 reports "$1"; }
conflict() { problems | has "clients may not reach $1"; }
quiet() { ! reports '' && ! conflict ''; }
recovers() { wait_for "status reports nothing" 60 quiet; }
metric() { on n2 curl -s 127.0.0.1:9478/metrics | has -F "netssi_vip_reachable{vip=\"$VIP\",node=\"n2\",cause=\"$1\"} $2"; }
alarms() { cat "$NETDIR"/log/n?/netd.log | grep -cE 'clients (cannot|may not) reach' || :; }
switch() { cluster segment nft "destroy table bridge test; add table bridge test
	add chain bridge test out { type filter hook forward priority 0; }; ${1:+add rule bridge test out $1}
	${2:+add rule bridge test out $2}"; }
# Wait until the nodes have sent enough probes to report a fault.
probed()
{
	cluster segment timeout 120 tcpdump -qnc "$1" -i br0 'proto 253' >/dev/null
}

step "migration, drain, a restart and a failure cause no alarm"
redis n1
wait_for "the server answers" 20 answers
on n1 netctl migrate redis-server n3
on n1 netctl drain n3
on n1 netctl resume n3
cluster kill n3
probed 8
cluster start n3
wait_get n1 vips '[.[].nodes[].state] | join(" ")' 'up up up up up up' 120
wait_get n1 status '.[0].healthy' true 60
assert metric '' 1
assert_eq "$(alarms)" 0 alarms

step "a tc program takes the packets first"
tcx_first n2
reported "$VIP on node n2: the BPF program other takes"
reported "$VIP6 on node n2: the BPF program other takes"
assert metric tc_order 0
assert_fails 1 on n3 netctl status --check
assert_eq "$(get n1 vips '.[0].state')" degraded
tcx_gone n2
recovers

step "the data path's tc program is detached"
on n2 bpftool link detach pinned /sys/fs/bpf/netssi/links/in-eth0
reported "$VIP on node n2: packets arrive on eth0, but the data path does not see them"
wait_for "the metric names the cause" 20 metric not_steered 0
cluster netd n2 stop
cluster netd n2 start
recovers

step "no frame for the VIP reaches one node"
switch 'oifname v2 ip protocol 253 drop' "oifname v2 arp daddr ip $VIP drop"
reported "$VIP on node n2: no frame from n[13] arrives on eth0"
wait_for "the metric names the cause" 20 metric segment 0
switch
recovers

step "the switch does not flood to one node, and a rule on another takes the packets"
flooding off n2
on n3 ip rule add pref 1 to $VIP blackhole
on n3 ip rule add pref 0 to $VIP iif eth0 blackhole
reported "$VIP on node n2: the network does not deliver"
reported "$VIP on node n3: the kernel's routing"
flooding on n2
on n3 sh -c "ip rule del pref 0 to $VIP blackhole; ip rule del pref 1 to $VIP blackhole"
recovers

step "nobody answers ARP or neighbour solicitations"
for n in n1 n2 n3; do
	on $n sysctl -qw net.ipv4.conf.all.arp_ignore=8
	on $n nft "add table ip6 test; add chain ip6 test in { type filter hook input priority 0; }
		add rule ip6 test in icmpv6 type nd-neighbor-solicit drop"
done
reported "$VIP on node n1: .*arp_ignore is 8"
reported "$VIP6 on node n1: neighbour solicitations"
for n in n1 n2 n3; do
	on $n sysctl -qw net.ipv4.conf.all.arp_ignore=0
	on $n nft delete table ip6 test
done
recovers
on n1 netctl vip del $VIP6

step "another host has the address of a VIP with a director"
on n1 netctl vip add $VIP/24 --mode front
keep_director
on client ip addr add $VIP/24 dev eth0
wait_for "status reports the conflict" 60 conflict "$VIP on node $(front): 52:54:00:77:00:fa also answers"
on client ip addr del $VIP/24 dev eth0
recovers

step "a network that filters only the probes causes no alarm"
before=$(alarms)
switch 'ip protocol 253 drop'
probed 18
assert_eq "$(alarms)" "$before" alarms

step "a firewall blocks the tunnel"
switch 'oifname v2 udp dport 7948 drop'
on n1 netctl vip add $VIP/24 --mode tunnel
reported "$VIP on node n2: .*through the tunnel"
switch
recovers
