#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Run an unmodified Redis server under ssi-run. Verify that it claims its port, that clients reach it
# through the VIP, that other nodes get EADDRINUSE, and that the claim is released when the server exits.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

step "a client reaches Redis on n2 through the VIP"
redis n2
wait_for "an answer" 5 answers
assert_eq "$(cli set k v)" OK
for i in 1 2 3 4 5 6 7 8 9 10; do
	assert_eq "$(cli get k)" v
done

step "all nodes report the owner of the port"
for n in n1 n2 n3; do
	wait_get $n "ports :6379" '.[0].node' n2
	assert_eq "$(get $n "ports :6379" '.[0] | "\(.proto) \(.vip) \(.app) \(.comm) \(.port)"')" "tcp $VIP redis-server redis-server 6379"
done
pid=$(get n1 "ports :6379" '.[0].pid')
assert_eq "$(on n2 cat "/proc/$pid/comm")" redis-server "process $pid on n2"
assert_eq "$(get n1 apps '.[0] | "\(.app) \(.node) \(.state)"')" "redis-server n2 running"
assert_eq "$(get n1 "ports --node n1" '[.[] | select(.state != "leased")] | length')" 0
assert_eq "$(get n1 "ports --app redis-server" length)" 1

step "netctl explain names the owning node"
assert_eq "$(get n1 "explain 10.77.0.250 $VIP:6379" '.[0].node')" n2
on n1 netctl explain 10.77.0.250 $VIP:6379
on n3 netctl explain 10.77.0.250:4711 $VIP:80

step "the server is reachable from all nodes"
for n in n1 n2 n3; do
	assert_eq "$(on $n timeout 20 redis-cli -h $VIP get k)" v "redis from $n"
done

step "binding the same port on another node fails"
for n in n1 n3; do
	out=$(on $n timeout 20 ssi-run --name second redis-server --port 6379 --protected-mode no --save '' 2>&1) && fail "the second server started" || rc=$?
	assert_eq "$rc" 1 "exit status"
	assert_match "$out" '[Aa]ddress already in use'
done
wait_get n1 apps length 1

step "a different port can be bound"
on n3 ssi-run --detach --name other redis-server --port 6380 --protected-mode no --save ''
wait_for "an answer" 5 on client redis-cli -h $VIP -p 6380 PING
wait_get n1 "ports" '[.[] | select(.vip == "'$VIP'").port] | sort | join(" ")' "6379 6380"

step "killing the server releases the claim, and connections are refused even if a host process listens"
for n in n1 n2 n3; do
	on $n nc -lk 0.0.0.0 6379 >/dev/null &
	[ $n = n2 ] || wait_for "nc on $n" 5 on $n pgrep -x nc
done
on n2 kill -KILL "$pid"
for n in n1 n2 n3; do
	wait_for "no owner on $n" 2 no_owner $n
done
assert refused 6379
! full || assert refused_at_once 6379
wait_get n1 'apps' '[.[] | select(.app == "redis-server")] | length' 0
for n in n1 n2 n3; do
	on $n pkill -x nc || :
done

full || exit 0
step "a server restarted on n1 is reachable within one second"
# Use the best of three attempts, because the machine may be busy.
for try in 1 2 3; do
	redis n1
	at=$(now_ms)
	wait_for "an answer" 5 answers
	ms=$(($(now_ms) - at))
	echo "reachable after $ms ms"
	[ $ms -ge 1000 ] || break
	[ $try != 3 ] || fail "never reachable within a second"
	on n2 netctl signal redis-server KILL
	wait_get n1 apps '[.[] | select(.app == "redis-server")] | length' 0
done
wait_get n3 "ports :6379" '.[0].node' n1

step "a clean exit releases the claim"
on n2 netctl signal redis-server TERM
wait_for "no owner" 2 no_owner n3
