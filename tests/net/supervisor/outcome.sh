#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that the user learns what really happened to a program: the order of its output, the signal that
# killed it, and that a checkpoint has left a job unfinished.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_form 2
long_lease
tmpdir
share=$NETDIR/share

# The script writes to both outputs, and again once the file $0 exists.
both='pairs() { for i in $(seq 200); do echo out $i; echo err $i >&2; done; }
	pairs; until [ -e $0 ]; do sleep 0.1; done; pairs'
sh -c "$both" / >"$TMP/expected" 2>&1
half_written() { [ "$(grep -c '^err' "$share/$1")" = 200 ]; }

for node in n1 n2; do
	step "stdout and stderr keep their order in one file, after a start on $node and a migration"
	on n1 sh -c 'exec ssi-run --name both --node $0 sh -c "$1" /share/go-$0 >/share/$0 2>&1' $node "$both" </dev/null &
	job=$!
	wait_for "the first half" 20 half_written $node 2>/dev/null
	on n1 netctl migrate both "$([ $node = n1 ] && echo n2 || echo n1)"
	touch "$share/go-$node"
	wait $job
	grep -v '^ssi-run' "$share/$node" | cmp - "$TMP/expected"
	wait_get n1 apps length 0
	full || break
done

step "they keep their order in the log of a detached program"
on n1 ssi-run --detach --name logged sh -c "$both; exec sleep 1000" /
logged() { on n1 netctl logs logged | cmp -s - "$TMP/expected"; }
wait_for "the whole output in order" 10 logged

step "a kill is named in the log"
on n1 pkill -KILL -xf 'sleep 1000'
last_line() { on n1 netctl logs "$1" 2>/dev/null | tail -n 1 | has "$2"; }
wait_for "the cause in the program's log" 10 last_line logged 'was killed by'
cluster log n1 | has 'application logged was killed by'

step "a job that a checkpoint has stopped has not succeeded"
on n1 ssi-run --job --name half sh -c 'echo started; exec sleep 1000' </dev/null >"$TMP/out" 2>"$TMP/err" &
job=$!
wait_for "the job runs" 20 grep -q started "$TMP/out"
on n1 netctl checkpoint half /share/saved
assert_fails 125 wait $job
has 'the job is unfinished' <"$TMP/err"
