#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a service's instance has stopped before another replaces it, whatever has happened to its node's
# netd, and that a loss of the quorum only freezes applications.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
tmpdir
journal=$NETDIR/share/journal

writes() { [ "$(grep -cs "^$1 " "$journal")" -gt "${2:-0}" ]; }
frozen() { on "$1" grep -q 'frozen 1' /sys/fs/cgroup/ssi.slice/cgroup.events; }
no_writer() { ! on "$1" pgrep -f share/journal >/dev/null; }
# A node is listed as up before it has a lease.
all_up()
{
	local node
	wait_get "$1" nodes '[.[] | select(.state == "up")] | length' 3 30
	for node in n1 n2 n3; do wait_get $node status '.[0].state' up 30; done
}

# replaced OLD NEW FAULT REPAIR: the writer on OLD never writes after its successor on NEW has started.
replaced()
{
	step "$3"
	on "$2" netctl set lease_ms 3000
	: >"$journal"
	wait_for "$1 writes" 10 writes "$1"
	eval "$3"
	wait_for "the successor writes" 20 writes "$2" 5
	assert frozen "$1"
	eval "$4"
	wait_for "the old instance is gone" 20 no_writer "$1"
	all_up "$1"
	assert_eq "$(cut -d' ' -f1 "$journal" | uniq | xargs)" "$1 $2" "the order of the writers"
}

# Each instance appends its node and a counter to the shared journal.
on n1 netctl service add writer --node n1 --nodes n1,n2 -- \
	sh -c 'node=$(cat /etc/nodename) i=0; while sleep 0.05; do i=$((i + 1)); echo "$node $i" >>/share/journal; done'
replaced n1 n2 'cluster cut n1' 'cluster heal n1'
logs_the_cause() { on n1 netctl logs writer | has 'terminated by netd: this node was declared dead'; }
wait_for "the cause in the log" 5 logs_the_cause
replaced n2 n1 'cluster netd n2 kill' 'cluster netd n2 start'

step "a loss of the quorum loses no state, and a start meanwhile is refused instead of hanging"
on n1 ssi-run --detach --name checked --health true --health-interval 100ms --health-timeout 2s \
	--health-failures 1 sleep 1000
pid=$(get n1 'apps checked' '.[0].pid')
cluster cut n2
cluster cut n3
wait_for "n1 freezes its applications" 10 frozen n1
wait_get n1 status '.[0].problems | any(.problem | test("applications are frozen"))' true
assert_fails 125 on n1 timeout 60 ssi-run --name late true </dev/null
count=$(grep -c '^n1 ' "$journal")
on n1 netctl logs writer >/dev/null
cluster heal n2
wait_for "the writer continues" 20 writes n1 "$count"
cluster heal n3
all_up n1
assert_empty awk '$1 == "n1" && $2 != ++n { print "gap:", $0; exit }' "$journal"
assert_eq "$(get n1 'apps checked' '.[0].pid')" "$pid" "the PID of the application with a health check"
full || exit 0

replaced n1 n2 'on n1 sh -c "echo 1 >/sys/fs/cgroup/netd.service/cgroup.freeze"' \
	'on n1 sh -c "echo 0 >/sys/fs/cgroup/netd.service/cgroup.freeze"'

step "netd replaces a killed ssi-fence"
guard=$(on n2 pgrep -x ssi-fence)
on n2 kill -KILL "$guard"
new_guard() { on n2 pgrep -x ssi-fence | has -vx "$guard"; }
wait_for "a new ssi-fence" 10 new_guard

# The node rejoins long before netd gives up on the supervisor.
supervisor=$(on n2 pgrep -xo ssi-run)
replaced n2 n1 "on n2 kill -STOP $supervisor; cluster cut n2" \
	"cluster heal n2; all_up n2; wait_for 'the kill' 20 on n2 grep -q 'populated 0' /sys/fs/cgroup/ssi.slice/cgroup.events
	on n2 kill -CONT $supervisor"

step "a node whose identity was deleted does not thaw the old instance when it joins again"
replaced n1 n2 'cluster netd n1 stop; on n1 rm -r /var/lib/netssi/{raft,identity}' \
	'cluster netd n1 start; on n2 netctl token | on n1 netctl join 10.77.0.2 --token-file -'

step "a second signal kills a fenced application"
on n3 sh -c 'exec ssi-run --name stubborn sh -c "trap : TERM; echo ready; while :; do sleep 1; done"' \
	</dev/null >"$TMP/out" 2>&1 &
job=$!
wait_for "the program is ready" 10 grep -q ready "$TMP/out"
cluster cut n3
wait_for "n3 freezes its applications" 10 frozen n3
on n3 pkill -xo ssi-run
wait_for "the explanation" 10 grep -q 'repeat the signal' "$TMP/out"
on n3 pkill -xo ssi-run
assert_fails 137 wait $job
cluster heal n3
all_up n3

step "a node that has left needs no fence"
wait_get n3 'apps' '[.[] | select(.node == "n3")] | length' 0
on n3 netctl leave
no_guard() { ! on n3 pgrep -x ssi-fence >/dev/null; }
wait_for "ssi-fence exits" 10 no_guard
assert_fails 1 frozen n3
