#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test the job queue with bad requests, many submitters, restarts of netd and failing nodes.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up
cluster_form
on n1 netctl set lease_ms 5000
jobs_begin

step "bad requests"
fails 125 'can never start' on n1 ssi-run --job --memory 4000T true
fails 125 'can never start' on n1 ssi-run --job --node n2 --nodes n3 true
fails 125 'n9: no such node' on n1 ssi-run --job --node n9 true
fails 125 '--memory 100: use a' on n1 ssi-run --job --memory 100 true
fails 125 'require --job' on n1 ssi-run --cpus 1 true
fails 125 'too long for a job' on n1 ssi-run --job --name "$(printf '%060d' 0)" true
fails 127 "cannot run 'no-such'" on n1 ssi-run --job no-such

step "memory is reserved, and a job for one node does not hold up the others"
most=$(($(on n1 awk '/^MemTotal/ { print $2 }' /proc/meminfo) * 2 / 3))K
hold n1 big running --node n2 --cpus 1 --memory $most
hold n3 bigger waiting --node n2 --cpus 1 --memory $most
for node in n1 n2 n3; do
	for name in big bigger; do
		fails 124 'this name' on $node ssi-run --job --name $name true
	done
done
fails 124 'this name' on n1 ssi-run --job --detach --name big true
on n1 netctl load | has -E '^n2 +1 +[0-9]+ +1 +[0-9]+ +[0-9.]+ .B +[0-9.]+ .B '
assert_match "$(on n1 ssi-run --job hostname)" '^n[13]$'
finish big bigger

step "a waiting job can be cancelled, and takes no other signal"
hold n1 busy running --node n2
hold n1 queued waiting --node n2
for signal in USR1 STOP; do
	fails 1 'queued: the job has not started yet; .*cancel' on n3 netctl signal queued $signal
done
assert_eq "$(on n3 netctl signal queued TERM)" "cancelled the job queued, which had not started"
assert_fails 143 wait "${JOB[queued]}"
finish busy

step "a detached job"
read -r name _ < <(on n1 ssi-run --job --detach --node n3 sh -c 'echo "on $(hostname)"; exec /share/hold detached')
wait_get n2 jobs '[.[] | "\(.state) \(.node) \(.origin)"] | join(",")' "running n3 n1"
touch "$SHARE/detached.end"
logged() { on n2 netctl logs "$name" 2>/dev/null | has 'on n3'; }
wait_for "its output" 10 logged

step "jobs that are submitted at once on all nodes never overbook a node"
submitters=()
for node in n1 n2 n3; do
	on $node sh -c 'seq $1 | xargs -P 0 -I {} ssi-run --job --cpus $0 sh -c "mkdir /run/taken && echo $(hostname)-{} >>/share/many && rmdir /run/taken"' \
		"$CPUS" "$([ $node = n1 ] && echo 150 || echo 20)" </dev/null &
	submitters+=($!)
done
for pid in "${submitters[@]}"; do
	wait "$pid" || fail "a job failed"
done
assert_eq "$(sort "$SHARE/many" | uniq -u | wc -l)" 190 "jobs that ran once"

step "a waiting job leaves the queue with its ssi-run"
for node in n1 n2 n3; do
	hold n1 on-$node running --node $node
done
hold n2 killed waiting
on n2 pkill -KILL -f 'ssi-run --job --name killed'
wait_get n1 jobs length 3

step "the queue survives a restart of each netd, including the leader's"
hold n2 first waiting
hold n1 second waiting
for node in n1 n2 n3; do
	cluster netd $node stop
	cluster netd $node start
	wait_get $node status '.[0].state' up 20
done
wait_get n3 jobs '[.[] | select(.state == "waiting") | .job] | join(" ")' "first second"
finish on-n2
job_is first running
job_is second waiting

step "a job whose node fails reports that and is not run again; that node's waiting jobs disappear"
hold n3 lost waiting
on n1 netctl set suspend_ms 1000
cluster kill n3
assert_fails 125 wait "${JOB[on-n3]}"
assert_match "$(cat "$SHARE/on-n3.err")" 'on-n3 was lost: it was running on n3, which failed'
wait_get n1 jobs '[.[].job] | sort | join(" ")' "first on-n1 second"
finish on-n1 first second
assert_eq "$(cat "$SHARE/on-n3.ran")" n3
[ ! -e "$SHARE/lost.ran" ] || fail "a job of the failed node has run"

step "a job waits while its node is drained"
on n1 netctl drain n2
hold n1 patient waiting --node n2
on n1 netctl resume n2
finish patient
wait_get n1 jobs length 0
