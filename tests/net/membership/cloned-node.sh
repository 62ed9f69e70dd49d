#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the detection of a cloned node: n4 starts with a copy of n2's disk while n2 is running. The clone
# must not vote, lead or serve traffic. The original must keep working, and the nodes must report the
# problem.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 4
cluster_vip 3
on n1 netctl set lease_ms 4000
tmpdir
redis n2
wait_for "redis at n2" 20 owner_is n1 n2
wait_for "redis answers" 20 answers
cli SET key before >/dev/null
life_of() { get n1 nodes ".[] | select(.node == \"$1\") | \"\\(.state) \\(.incarnation) \\(.epoch)\""; }
undisturbed()
{
	assert_eq "$(life_of n2)" "$life" "n2's incarnation"
	assert answers
	assert_fails 1 grep -e 'no lease' -e 'declared dead' "$NETDIR"/log/n[123]/netd.log
}
life=$(life_of n2)

step "a clone without the original's address waits and reports why"
# tar exits with 1 if netd appends to its log meanwhile, as it would during the snapshot of a disk.
{ on n2 tar cf - -C / var/lib/netssi etc/netssi/key || [ $? = 1 ]; } | on n4 tar xf - -C /
cluster netd n4 stop
cluster netd n4 start
wait_for "n4 says what is missing" 20 status_matches n4 'does not have the address 10.77.0.2:7946, with which it joined as node n2'
undisturbed

step "a clone with the original's address is told that it is a duplicate"
on n4 sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'
on n4 ip addr add 10.77.0.2/32 dev lo
wait_for "n4 reports that it is a clone" 40 status_matches n4 'another machine runs as n2: it answers at 10.77.0.2:7946, and this machine connected from 10.77.0.4'
said() { status_matches n1 'two machines run as node n2: one answers at 10.77.0.2:7946, another connected from 10.77.0.4' ||
	status_matches n3 'two machines run as node n2: one answers at 10.77.0.2:7946, another connected from 10.77.0.4'; }
wait_for "the other nodes report the clone" 20 said
status_matches n4 'netctl leave' || fail "no remedy"
[ "$(get n4 status .[0].state)" != up ] || fail "the clone is up"
! status_matches n4 'no quorum' || fail "the status also reports a secondary problem"
on n1 netctl set answer_ms 4000
undisturbed

step "the leader fails, and the clone takes no part in the election"
leader=$(get n2 status '.[0].leader')
term=$(get n2 status '.[0].term')
cluster netd "$leader" kill
cluster netd n4 kill
cluster netd n4 start
[ "$leader" = n2 ] || wait_for "another node is leader" 30 same_value n2 status ".[0].leader != \"$leader\" and .[0].term > $term" true
cluster netd "$leader" start
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 30
wait_for "n4 reports again that it is a clone" 40 status_matches n4 'another machine runs as n2'
wait_for "redis answers" 20 answers
assert_eq "$(cli GET key)" before

step "the clone leaves without affecting the original and joins under its own name"
on n4 netctl leave
on n4 ip addr del 10.77.0.2/32 dev lo
wait_get n1 nodes '[.[] | select(.node == "n2")][0].state' up
on n1 netctl token | on n4 netctl join 10.77.0.1 --name n4 --token-file -
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 4 30
assert_eq "$(life_of n2)" "$life" "n2's incarnation"

step "a restarted netd is not mistaken for a clone, after SIGTERM or SIGKILL"
for signal in TERM KILL; do
	on n2 pkill -$signal -x netd
	wait_for "netd on n2 ends" 20 on n2 sh -c '! pgrep -x netd >/dev/null'
	cluster netd n2 start
	wait_get n2 status '.[0].state' up 30
done
! grep -q 'another machine' "$NETDIR/log/n2/netd.log" || fail "n2 was mistaken for a clone"
assert_eq "$(cli GET key)" before
