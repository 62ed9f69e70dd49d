#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Run firewalld on all nodes with the exceptions listed in docs/how-to/install.md. Verify that connections
# from outside and inside the cluster survive a reload, a restart and a ruleset flush, and that other
# traffic stays blocked.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer firewalld
cluster_up
tmpdir

state() { on "$1" firewall-cmd --state 2>/dev/null | has -x running; }
firewalld()
{
	on "$1" sh -c 'setsid firewalld --nofork --nopid >>/tmp/firewalld 2>&1 & echo $! >/tmp/firewalld.pid'
	wait_for "firewalld runs on $1" 20 state "$1"
}
# shellcheck disable=SC2016
firewalld_ends() { on "$1" sh -c 'pid=$(cat /tmp/firewalld.pid); kill -TERM $pid; timeout 60 tail --pid=$pid -s 0.05 -f /dev/null'; }
stays_out() { { on client nc -v -n -z -w 20 "10.77.0.${1#n}" 6379 2>&1 || :; } | has 'No route to host'; }

step "the documented firewall exceptions are enough to form a cluster"
commands=$(documented firewall-cmd) || fail "docs/how-to/install.md lists no firewall rules"
echo "$commands"
for n in n1 n2 n3; do
	on $n sh -c 'mkdir -p /run/dbus && dbus-daemon --system --fork'
	firewalld $n
	on $n sh -ec "$commands"
done
cluster_vip
redis n1
wait_get n2 "ports :6379" '.[0].node' n1
wait_for "the server answers" 5 answers
assert stays_out n1
on n1 ssi-run --detach --name unlisted nc -lk 7000
wait_get n2 "ports :7000" '.[0].node' n1
{ on client nc -v -n -z -w 20 $VIP 7000 2>&1 || :; } | has 'No route to host'
on n2 count-client -i 5 -k inside $VIP >"$TMP/inside" 2>&1 &
inside=$!
on n1 count-client -i 5 -k own $VIP >"$TMP/own" 2>&1 &
own=$!
count_begin -i 5
more() { [ "$(on client timeout 2 redis-cli -h $VIP get count)" -gt "$1" ] 2>/dev/null; }
expect_progress() { wait_for "the client makes progress after: $1" 10 more $(($(on client redis-cli -h $VIP get count) + 10)); }

step "connections survive a reload, a flush and a restart"
for n in n1 n2; do
	for verb in --reload --complete-reload; do
		on $n firewall-cmd $verb
		expect_progress "$verb on $n"
	done
	on $n nft flush ruleset
	expect_progress "flush on $n"
	firewalld_ends $n
	expect_progress "end on $n"
	firewalld $n
	expect_progress "start on $n"
	assert stays_out $n
done

step "a server migrates away and back through the firewalls"
for node in n2 n1; do
	on n1 netctl migrate redis-server $node
	expect_progress "move to $node"
done

count_end
on n1 pkill -TERM -x count-client
on n2 pkill -TERM -x count-client
wait $inside || fail "inside: $(cat "$TMP/inside")"
wait $own || fail "on the node itself: $(cat "$TMP/own")"
tail -qn 1 "$TMP/inside" "$TMP/own"

step "IPv6_rpfilter blocks local connections to an IPv6 VIP until it is disabled"
SIX=fd77::100
on n1 sh -ec "$(sed "s/ipv4/ipv6/;s/$VIP/$SIX/" <<<"$commands")"
on n1 netctl vip add $SIX/64 --publish redis-server
six() { [ "$(on "$1" timeout "${2:-2}" redis-cli -h $SIX PING 2>/dev/null)" = PONG ]; }
rpfilter() { on n1 sh -c 'netctl check --no-bpf -j || :' | jq -r '.[] | select(.what == "firewalld") | .ok'; }
wait_for "the server answers the client" 10 six client
assert_eq "$(rpfilter)" warn "result of netctl check"
assert_fails 1 six n1 3
on n1 sed -i 's/^IPv6_rpfilter=.*/IPv6_rpfilter=no/' /etc/firewalld/firewalld.conf
firewalld_ends n1
firewalld n1
assert_eq "$(rpfilter)" ok "result of netctl check"
wait_for "the server answers its own node" 10 six n1
