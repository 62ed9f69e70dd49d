#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that killing netd and restarting it within the lease does not disturb a client that sends
# continuously.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 6000
redis n2
wait_for "an answer" 5 answers

count_begin -i 2 -c 5
for round in 1 2 3; do
	for n in n2 n1; do
		step "kill and restart netd on $n, round $round"
		cluster netd $n kill
		cluster netd $n start
		wait_get $n nodes '[.[] | select(.state == "up")] | length' 3
		wait_get $n "ports :6379" '.[0].node' n2
		wait_get n3 "ports :6379" '.[0].node' n2
	done
done
step "stop and restart netd gracefully"
cluster netd n2 stop
cluster netd n2 start
wait_get n2 "ports :6379" '.[0].node' n2
assert_eq "$(get n2 apps '.[0] | "\(.app) \(.node) \(.state)"')" "redis-server n2 running"

count_end

step "netd releases the claim of a server that exited while netd was down"
cluster netd n2 kill
on n2 netctl version 2>/dev/null || :
on n2 pkill -KILL -x redis-server
cluster netd n2 start
wait_for "the claim is gone" 5 no_owner n1
wait_get n1 apps length 0

step "the history has the status of a program that exits before a restarted netd has caught up"
on n1 netctl set lease_ms 60000
wait_get n2 status '.[0].lease_left_ms > 30000' true
on n2 ssi-run --detach --name early sh -c 'sleep 1001; exit 7'
cluster netd n2 stop
cluster cut n2
cluster netd n2 start
on n2 pkill -fx 'sleep 1001'
wait_for "netd notices the exit" 10 grep -q 'early exited with status 7' "$NETDIR/log/n2/netd.log"
cluster heal n2
wait_get n1 'history early' '.[-1].cause' 'exit status 7' 30
