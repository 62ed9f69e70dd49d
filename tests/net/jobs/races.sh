#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test that a job neither runs again nor gets lost when its start meets an obstacle.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up 2
cluster_form 2
on n1 netctl set lease_ms 10000
jobs_begin

step "no exit status returns a detached job to the queue"
on n1 ssi-run --job --detach --node n2 sh -c 'echo >>/share/status; exit 123'
wait_for "the job" 10 test -s "$SHARE/status"
wait_for "its ssi-run exits" 10 on n1 sh -c '! pgrep -r R,S,D -x ssi-run'
assert_eq "$(wc -l <"$SHARE/status")" 1 runs

step "a job reports that an application has taken its name while it waited"
hold n1 first running --node n2
hold n1 twice waiting --node n2
on n2 ssi-run --detach --name twice sleep 1000
finish first
assert_fails 124 wait "${JOB[twice]}"
assert_match "$(cat "$SHARE/twice.err")" 'this name'
on n1 netctl signal twice KILL

step "jobs of one group wait for each other"
hold n1 full running --node n2
for name in a b; do
	hold n1 $name waiting --cpus 1 --apart group --nodes n2
done
finish full
wait_for "one of them runs" 10 sh -c "cat '$SHARE'/?.ran"
finish a b
