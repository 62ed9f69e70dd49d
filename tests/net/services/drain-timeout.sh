#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# --drain-timeout lets the clients of a backend finish, and then the rollout or drain continues.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_vip
exec_begin 10000

add()
{
	on n1 netctl service add db --share --instances 2 --nodes n1,n2 --min-healthy 0 "$@" -- \
		redis-server --protected-mode no --save ''
}
pids() { get n1 apps 'map(.pid) | sort | join(" ")'; }
# Opens an idle connection, and sets `node` to the node of its backend.
connect()
{
	coproc CLIENT { on client socat - "tcp:$VIP:6379"; }
	responds
	node=n1
	on n1 ss -Htn state established '( sport = :6379 )' | has . || node=n2
}
responds()
{
	local line
	echo PING >&"${CLIENT[1]}"
	read -r -t 20 line <&"${CLIENT[0]}"
	assert_eq "$line" $'+PONG\r'
}
disconnect() { local pid=$CLIENT_PID; echo QUIT >&"${CLIENT[1]}"; wait "$pid"; }
wait_stopping() { wait_get n1 'service show db' ".[0].instances[] | select(.node == \"$node\").state" stopping 30; }
wait_replaced() { wait_get n1 'service show db' '.[0].instances | all(.state == "running" and (.outdated | not))' true 30; }
drained() { on n3 netctl -j drain "$node" "$@" | jq -c '.[0] | [.idle, .timed_out]'; }

step "a drain continues after the timeout"
assert_fails 2 add --drain-timeout soon
assert_fails 2 on n1 netctl service add one --drain-timeout 1s -- sleep 1d
add
connect
assert_fails 1 on n3 netctl drain $node
assert_eq "$(drained --drain-timeout 1s)" "[[],[\"db@$node\"]]"
on n3 netctl resume $node

step "the service's option restarts nothing"
before=$(pids)
add --drain-timeout 1h
assert_eq "$(pids)" "$before"
on n1 netctl export | has -e '--drain-timeout 3600s'

step "a rollout waits until the client has finished"
on n1 netctl service restart db --no-wait
wait_stopping
echo 'BLPOP nothing 1' >&"${CLIENT[1]}"
read -r -t 20 <&"${CLIENT[0]}"
responds
disconnect
wait_replaced

step "a drain uses the service's timeout, and ends when the client has finished"
connect
on n3 netctl drain $node >"$TMP/drain" 2>&1 &
drain=$!
wait_for "the drain waits" 20 grep -q 'waits for its clients' "$TMP/drain"
disconnect
wait $drain
has 'is idle' "$TMP/drain"
on n3 netctl resume $node

step "a rolling operation passes its own timeout on"
connect
on n3 netctl exec $node --rolling --ignore-warnings --no-input --drain-timeout 1s -- true
responds

step "a shorter timeout applies to the rollout in progress"
on n1 netctl service restart db --no-wait
wait_stopping
client=$CLIENT_PID
on n1 netctl service set db --drain-timeout 1s
wait_replaced
wait "$client"

step "stopping the service does not wait"
add --drain-timeout 1h
connect
on n1 timeout 60 netctl service stop db
