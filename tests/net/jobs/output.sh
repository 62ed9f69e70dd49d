#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A detached job keeps its whole output and its exit status, or else fails.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up 2
cluster_form 2
long_lease
jobs_begin
tmpdir
RESULTS=/var/lib/netssi/jobs
has_status() { wait_get n1 "logs $1" '.[0].status' "$2" 20; }
written() { on "$1" cat "$RESULTS/$2.log" | cmp - <(seq "$3"); }

step "the output survives migrations and a checkpoint"
assert_eq "$(on n1 ssi-run --job --detach --name count --node n2 sh -c 'seq 500000; /share/hold count; seq 500001 600000; exit 3')" \
	"count $RESULTS/count.log"
wait_for "the first part" 20 test -s "$SHARE/count.ran"
on n1 netctl migrate count n1
on n1 netctl logs count -j | same logs
on n1 netctl checkpoint count /share/checkpoint
on n1 netctl restore /share/checkpoint
on n1 netctl migrate count n2
touch "$SHARE/count.end"
has_status count 3
on n1 netctl logs count -j | same logs
assert_eq "$(on n1 netctl logs count 2>"$TMP/err" | tail -n 1)" 600000
assert_eq "$(xargs <"$TMP/err")" \
	"netctl: this is only a part of the output; read $RESULTS/count.log on n2 netctl: count has exited on n2 with status 3"
assert written n2 count 600000

step "a later job with that name has its own result, and so has one that is cancelled"
on n1 ssi-run --job --detach --name count --node n2 --cpus "$CPUS" sh -c 'seq 2; /share/hold again'
wait_for "the job" 20 test -s "$SHARE/again.ran"
on n1 ssi-run --job --detach --name cancelled --node n2 true
on n1 netctl signal cancelled TERM
has_status cancelled 143
touch "$SHARE/again.end"
has_status count 0
assert written n2 count 2

step "output that needs both files is complete, also after a migration"
on n1 ssi-run --job --detach --name large --node n1 sh -c 'seq 2400000; /share/hold large'
wait_for "the output" 20 test -s "$SHARE/large.ran"
on n1 netctl migrate large n2
touch "$SHARE/large.end"
has_status large 0
on n1 netctl logs large 2>&1 >/dev/null | has -F "read $RESULTS/large.log{.1,} on n2"
on n2 cat $RESULTS/large.log{.1,} | cmp - <(seq 2400000)

step "a job whose output is too long fails, also if it migrates afterwards"
on n1 ssi-run --job --detach --name long --node n1 sh -c 'seq 4400000; /share/hold long'
wait_for "the output" 20 test -s "$SHARE/long.ran"
on n1 netctl migrate long n2
touch "$SHARE/long.end"
has_status long 125
on n1 netctl logs long | has 'the output of long is incomplete: it has exceeded 32 MB'
wait_get n1 'history long' 'any(.event == "failed")' true

step "old results are removed, but not the log of a job that still runs"
on n1 ssi-run --job --detach --name quiet --node n2 /share/hold quiet
wait_for "the job" 20 test -s "$SHARE/quiet.ran"
on n2 sh -c 'cd $0; touch -d "31 days ago" count.* quiet.log .swept' $RESULTS
on n2 ssi-run --job --detach --name last --node n2 true
assert_eq "$(on n2 ls $RESULTS | grep -v '^l' | xargs)" quiet.log

step "a job does not fill the disk"
on n1 mount -t tmpfs -o size=1m results $RESULTS
on n1 ssi-run --job --detach --name full --node n1 echo word
has_status full 125
