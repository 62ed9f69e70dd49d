#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Test starts on other nodes, and the job queue with a drain.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up
cluster_form
on n1 netctl set lease_ms 10000
jobs_begin
tmpdir

step "a program on another node gets the caller's input, environment and directory"
assert_eq "$(echo word | on n1 env -C /share WHAT=this ssi-run --node n2 sh -c 'echo $(hostname) $(cat) $WHAT $PWD')" "n2 word this /share"
fails 42 '^err$' on n1 ssi-run --node n3 --name status sh -c 'echo err >&2; exit 42'
assert_match "$(on n1 ssi-run --node auto hostname)" '^n[123]$'
fails 125 'n9: no such node' on n1 ssi-run --node n9 true

step "jobs fill the nodes, and then wait in order of arrival"
fails 125 'can never start' on n1 ssi-run --job --cpus $((CPUS + 1)) true
hold n1 a running --node n2
hold n1 b running
hold n2 c running
assert_eq "$(sort "$SHARE"/?.ran | xargs)" "n1 n2 n3"
hold n3 d waiting
hold n1 e waiting
wait_get n2 jobs '[.[] | select(.state == "waiting") | .job] | join(" ")' "d e"
on n2 netctl jobs -j | same jobs
assert_eq "$(for job in a e none; do get n1 "jobs $job" '.[].state'; done | xargs)" "running waiting"
fails 1 'has not started yet' on n2 netctl logs e
finish b
job_is d running
job_is e waiting

step "a signal removes a waiting job"
on n2 netctl signal e TERM
assert_fails 143 wait "${JOB[e]}"
[ ! -e "$SHARE/e.ran" ] || fail "the cancelled job has run"
finish c d

step "a drain exceeds no reservation, and fails while a job needs the node on which it was submitted"
hold n3 f running --node n1
hold n3 g running --node n3
hold n2 h waiting
fails 1 'ssi-run of h is on n2: 1 waiting job would be lost.*--accept waiting-job' on n1 netctl exec n2 --rolling --reboot -- true
fails 1 'a stays: no other node has enough.*--accept reservation.*ssi-run of h stays.*--accept waiting-job' on n1 netctl drain n2
on n1 netctl drain n2 --accept reservation --accept waiting-job
wait_get n1 'jobs a' '.[0] | "\(.state) \(.node == "n2")"' "running false"
wait_get n1 'history h' 'any(.event == "state-lost")' true
finish f g
job_is h running
fails 1 'ssi-run of h stays: the output of 1 job.*--accept stdio' on n1 netctl drain n2
on n1 netctl drain n2 --accept stdio
finish a h
on n1 netctl drain n2
wait_get n1 jobs length 0
