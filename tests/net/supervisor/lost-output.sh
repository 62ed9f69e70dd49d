#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a foreground ssi-run keeps relaying on a drained node, and that it fails whenever the job's output
# or exit status was lost.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000

# job NAME: start a job on n1 that prints a line, waits for /share/NAME and prints another. Then drain n1.
job()
{
	: >"$TMP/out" 2>"$TMP/err" # the waits below must not see the previous job's output
	on n1 ssi-run --name "$1" python3 -uc 'import os, sys, time
print("first")
while not os.path.exists("/share/" + sys.argv[1]): time.sleep(0.05)
print("last")' "$1" </dev/null >"$TMP/out" 2>"$TMP/err" &
	job=$!
	wait_for "the job runs" 20 grep -q first "$TMP/out"
	on n1 netctl drain
	wait_for "the supervisor knows of the drain" 10 grep -q 'this node is drained' "$TMP/err"
}
stop_supervisor() { on n1 pkill -TERM -f '^ssi-run --name'; }

step "output that cannot be written is an error"
assert_fails 125 on n1 sh -c 'exec ssi-run echo result >/dev/full' 2>"$TMP/err"
has 'output of echo is incomplete: No space left' <"$TMP/err"

step "a drained node relays all output and the exit status"
job whole
touch "$NETDIR/share/whole"
wait $job
assert_eq "$(xargs <"$TMP/out")" 'first last'
on n1 netctl resume

step "after resume, SIGTERM reaches the job again"
job stopped
on n1 netctl resume
on n1 netctl logs stopped >/dev/null 2>&1 || :
stop_supervisor
assert_fails 143 wait $job
wait_get n2 apps length 0

step "SIGTERM on a drained node ends only the supervisor, which fails"
job kept
stop_supervisor
assert_fails 143 wait $job
touch "$NETDIR/share/kept"
logged() { on n2 netctl logs kept 2>/dev/null | has last; }
wait_for "the job finishes in the log" 20 logged
on n1 netctl resume

step "the supervisor fails when its node leaves the cluster"
job left
on n1 netctl leave
assert_fails 125 wait $job
wait_get n2 'apps left' '.[0].state' running

step "that also holds without a drain"
on n2 ssi-run --name undrained sleep 1d </dev/null 2>"$TMP/err" &
job=$!
wait_get n3 'apps undrained' '.[0].state' running
for app in left undrained; do on n2 netctl migrate $app n3; done
on n2 netctl leave
wait_for "the supervisor reports the departure" 10 grep -q 'this node has left the cluster' "$TMP/err"
assert_fails 125 wait $job
lacks 'is drained' <"$TMP/err" || fail "the supervisor reports a drain"
wait_get n3 'apps undrained' '.[0].state' running
