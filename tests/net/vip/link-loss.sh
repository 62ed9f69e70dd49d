#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies what happens when a node loses the link of the VIP's interface but keeps the cluster network: every
# node reports it, applications migrate or fail over, backends get no clients, and nothing returns afterwards.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
# shellcheck disable=SC2016
cluster segment bash -ec '
	ip link add front type bridge mcast_snooping 0 forward_delay 0
	ip link set front up
	for node in n1 n2 n3 client; do
		ip link add "f$node" type veth peer name eth1 netns "$(cat "/mnt/$node/init")"
		ip link set "f$node" master front up
	done'
for host in n1:1 n2:2 n3:3 client:250; do
	on "${host%:*}" sh -c "ip addr add 10.78.0.${host#*:}/24 dev eth1 && ip link set eth1 up"
done
VIP=10.78.0.100
cluster_vip
long_lease

# serve NODE PORT OPTION...: starts a server that answers with the node on which it was started.
serve() { on "$1" ssi-run --detach "${@:3}" socat "tcp-listen:$2,fork,reuseaddr" "exec:echo $1"; }
answered_by() { [ "$(on client socat -T 2 -u "tcp:$VIP:$1,connect-timeout=2" - 2>/dev/null)" = "$2" ]; }
node_of() { get n3 "apps $1" '.[0].node'; }
reported() { wait_get "$1" status '[.[0].problems[].problem | select(test("has no link"))] | length' "$2"; }

redis n1
on n1 netctl service add pair --node n1 --nodes n1,n2 --move manual -- socat tcp-listen:7001,fork,reuseaddr 'exec:cat /etc/nodename'
serve n1 7002 --name pinned --move never
serve n1 7003 --name pool --share --move never
serve n2 7003 --name pool --share --move never
wait_for "Redis answers" 10 answers
session
assert_eq "$(in_session INCR n)" 1

if full; then
	step "when the switch fails, no node is better than another, so nothing moves"
	cluster segment sh -c 'for port in fn1 fn2 fn3; do ip link set $port down; done'
	reported n3 3
	sleep 5 # Allow time for a wrong evacuation.
	cluster segment sh -c 'for port in fn1 fn2 fn3; do ip link set $port up; done'
	reported n3 0
	assert_eq "$(node_of redis-server) $(node_of pair)" "n1 n1" "the nodes of the applications"

	step "short losses of the link do not add up"
	cluster segment bash -c 'for _ in {1..4}; do ip link set fn1 down; sleep 1.2; ip link set fn1 up; sleep 1.5; done'
	reported n3 0
	assert_eq "$(node_of redis-server) $(node_of pair)" "n1 n1" "the nodes of the applications"
fi

step "n1 loses its carrier"
cluster segment ip link set fn1 down
reported n1 1
reported n3 1
assert_eq "$(in_session INCR n)" 2 "the reply on the connection from before the fault"
wait_for "the service answers on n2" 20 answered_by 7001 n2
for _ in {1..10}; do
	assert answered_by 7003 n2
done
assert_eq "$(node_of pinned)" n1 "the node of an application that is no service and must not migrate"
assert_match "$(on n3 netctl migrate redis-server n1 2>&1 || :)" 'has no link' "a migration to n1"

step "the link returns"
target=$(node_of redis-server)
cluster segment ip link set fn1 up
reported n3 0
wait_for "the remaining application answers" 10 answered_by 7002 n1
wait_for "the backend gets clients again" 10 answered_by 7003 n1
assert_eq "$(node_of redis-server) $(node_of pair)" "$target n2" "the nodes of the applications"
full || exit 0

step "an interface that is shut down counts too"
on "$target" ip link set eth1 down
assert_eq "$(in_session INCR n)" 3 "the reply on the same connection"
