#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Restart netd on all nodes: one at a time, all at once, and all at once with SIGKILL. Verify that no claim
# of a running process is lost and no connection breaks. A node whose netd stays stopped is reported and
# eventually declared dead.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 4000

NODES="n1 n2 n3"
all_up() { for n in $NODES; do wait_get $n nodes '[.[] | select(.state == "up" and .away == false)] | length' 3 20; done; }
claims() { get n1 ports '[.[] | "\(.port) \(.node) \(.app) \(.epoch) \(.since)"] | sort | join(";")'; }
kept() { wait_get $1 ports '[.[] | "\(.port) \(.node) \(.app) \(.epoch) \(.since)"] | sort | join(";")' "$was" 10; }
each()
{
	local n pids=()
	for n in $NODES; do
		cluster netd $n "$1" &
		pids+=($!)
	done
	wait "${pids[@]}"
}

i=0 clients=()
for n in $NODES; do
	on $n ssi-run --detach --name redis-$n redis-server --port $((6379 + i)) --protected-mode no --save ''
	wait_get n1 "ports :$((6379 + i))" '.[0].node' $n
	on client count-client -t 1000 -i 2 -c 4 $VIP $((6379 + i)) >"$TMP/count.$n" 2>"$TMP/err.$n" &
	clients+=($!)
	i=$((i + 1))
done
counting() { grep -q '^[0-9]' "$TMP/count.$1"; }
for n in $NODES; do wait_for "the client of $n counts" 5 counting $n; done
was=$(claims)
# Wait until the clients of all nodes make progress.
all_progress()
{
	local n
	for n in $NODES; do
		lines=$(wc -l <"$TMP/count.$n")
		wait_for "the client of $n makes progress" 10 more $n
	done
}
more() { [ "$(wc -l <"$TMP/count.$1")" -gt $((lines + 5)) ]; }

step "graceful restart, one node at a time"
for n in $NODES; do
	cluster netd $n stop
	cluster netd $n start
	all_up
	for m in $NODES; do kept $m; done
done
all_progress

step "graceful restart of all nodes at once"
each stop
each start
all_up
for m in $NODES; do kept $m; done
all_progress

step "netd is killed and restarted on all nodes at once"
each kill
each start
all_up
for m in $NODES; do kept $m; done
all_progress

step "two restarts in a row, the second before the extended lease of the first expires"
for round in 1 2; do
	each stop
	each start
	wait_get n2 status '.[0].quorum' true 20
done
all_up
for m in $NODES; do kept $m; done

best=100000
on client pkill -TERM -x count-client
wait "${clients[@]}" || fail "connections broke: $(cat "$TMP"/err.*) $(tail -qn 1 "$TMP"/count.*)"
for n in $NODES; do
	tail -n 1 "$TMP/count.$n"
	assert_match "$(tail -n 1 "$TMP/count.$n")" ' resets=0 reconnects=0 wrong=0 ' "the client of $n"
	longest=$(tail -n 1 "$TMP/count.$n" | sed 's/.*longest_ms=\([0-9]*\).*/\1/')
	[ "$longest" -lt 3000 ] || fail "a restart stalled the client of $n for $longest ms"
	[ "$longest" -ge $best ] || best=$longest
done
[ $best -lt 1000 ] || fail "the restarts stalled all clients for at least $best ms"

step "a node whose netd stays stopped is reported and then declared dead"
wait_get n1 status '.[0].healthy' true 20
cluster netd n3 stop
wait_get n1 nodes '.[] | select(.node == "n3").away' true 5
assert_fails 1 on n1 netctl status --check >"$TMP/out"
assert_match "$(cat "$TMP/out")" 'netd on n3 was stopped'
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 30
no_claim() { same_value n1 "ports :6381" length 0; }
wait_for "the node's claim is removed" 5 no_claim
assert times_out 6381 # the server is suspended

step "the node rejoins, and its application continues"
pid=$(on n3 pgrep -x redis-server)
cluster netd n3 start
all_up
wait_get n1 apps '.[] | select(.node == "n3").state' running
assert_eq "$(cli -p 6381 PING) $(on n3 pgrep -x redis-server)" "PONG $pid"

step "a stopping node accepts links while it waits for its extended lease, because a new leader would need them"
on n1 netctl set lease_ms 60000
leader=$(get n1 status '.[0].leader')
read -r stops starts <<<"${NODES/$leader/}"
wait_get "$stops" status '.[0].lease_left_ms > 30000' true
cluster netd "$starts" kill
on "$leader" pkill -STOP -x netd
log=$NETDIR/log/$stops/netd.log
lines=$(wc -l <"$log")
# Prints the log up to the end of the wait.
logged() { sed "1,${lines}d; /the lease is valid/q" "$log"; }
is_stopping() { logged | has stopping; }
cluster netd "$stops" stop &
wait_for "the stop" 5 is_stopping
cluster netd "$starts" start
wait $!
logged | lacks 'is shutting down'
on "$leader" pkill -CONT -x netd
