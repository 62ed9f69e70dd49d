#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Delays do not depend on the nodes' wall clocks, and the election timeout follows the lease.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts kept ready files election
CLOCKS=1 cluster_up
LEASE_MS=60000 cluster_vip

find_roles()
{
	leader=$(get n1 status '.[0].leader')
	follower=n2
	[ "$leader" != n2 ] || follower=n3
}

has_lasted() { [ $(($(now_ms) - began)) -ge "$1" ] || fail "$2 after $(($(now_ms) - began)) ms instead of $1"; }

part_kept()
{
	for offset in 3600 -3600; do
		step "a checkpoint keeps a connection for its time, although the leader's clock is off by $offset s"
		cluster clock "$leader" $offset
		redis $follower
		wait_for "Redis answers" 20 answers
		on client redis-cli -h $VIP BLPOP nothing 0 >/dev/null 2>&1 &
		wait_for "the client is connected" 20 eval 'cli CLIENT LIST | has cmd=blpop'
		began=$(now_ms)
		on $follower netctl checkpoint redis-server "/var/tmp/at$offset" --keep-connections 3s
		wait_get $follower flows 'any(.until)' false 15
		has_lasted 3000 "the connection was dropped"
	done
}

part_ready()
{
	step "a backend without a port gets its time to open one, although the clock is set meanwhile"
	began=$(now_ms)
	on "$leader" netctl service add slow --share --nodes $follower -- sleep 1d &
	wait_get $follower apps 'any(.state == "running")' true
	cluster clock $follower 7200
	wait $!
	has_lasted 10000 "the backend counted as ready"
}

part_files()
{
	step "an open temporary file migrates although the clock was set back between the start and its creation"
	cluster clock n1 3600
	on n1 env LD_PRELOAD=/clock.so ssi-run --detach --name files sh -c 'exec 3<>/tmp/note; echo kept >&3; exec sleep 1d'
	wait_for "the file" 5 on n1 test -s /tmp/note
	cluster clock n1 0
	on n1 netctl migrate files n2
	assert_eq "$(on n2 cat /tmp/note)" kept
}

part_election()
{
	step "a leader survives a stall that is short compared with the lease"
	term=$(get $follower status '.[0].term')
	cluster stop "$leader"
	sleep 3 # the stall
	cluster cont "$leader"
	on $follower netctl set nodes_min 1
	assert_eq "$(get $follower status '.[0].term')" "$term" "the term"

	step "a leader whose netd is killed and restarted is replaced long before a quarter of the lease"
	cluster netd "$leader" kill
	cluster netd "$leader" start
	wait_get $follower status ".[0] | .term > $term and .quorum" true 8

	step "the same holds for a cold start"
	for node in n1 n2 n3; do cluster netd $node kill; done
	for node in n1 n2 n3; do cluster netd $node start; done
	wait_get n1 status '.[0].quorum' true 8

	step "and for a leader that leaves"
	for node in n1 n2 n3; do wait_get $node status '.[0].state' up; done
	find_roles
	term=$(get $follower status '.[0].term')
	on "$leader" timeout 12 netctl leave
	wait_get $follower status ".[0] | .term > $term and .quorum" true 8
}

for part in "${PARTS[@]}"; do
	find_roles
	"part_$part"
done
