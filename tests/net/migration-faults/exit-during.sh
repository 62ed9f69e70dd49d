#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Let a program exit during its migration. Verify that a service then has exactly one copy,
# and that the cluster records its node correctly.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
gate_criu n1 # holds a migration before the freeze
cluster_vip
tmpdir

copies() { local n sum=0; for n in n1 n2 n3; do sum=$((sum + $(on $n pgrep -c -x redis-server || :))); done; echo $sum; }
settled() { same_value n1 moves length 0 && same_value n2 moves length 0; }
gated() { on n1 pgrep -f 'criu.*( swrk|--rpc)' >/dev/null; }
# begin APP: start migrating APP from n1 to n3 as job $!, and wait until CRIU blocks on /run/shut.
begin()
{
	on n1 touch /run/shut
	on n1 netctl migrate "$1" n3 >"$TMP/move" 2>&1 &
	wait_get n1 moves '.[0].step' prepared
	wait_for "CRIU blocks on the gate file" 10 gated
}

step "the program exits before the freeze, the migration is aborted, and its service starts it again"
on n1 netctl service add redis-server --node n1 -- redis-server --protected-mode no --save ''
wait_for "an answer" 5 answers
begin redis-server
assert_fails 1 on n2 netctl migrate redis-server n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'is already being migrated'
on n1 pkill -KILL -x redis-server
wait_for "no migration is in progress" 10 settled
wait $! && fail "the migration unexpectedly succeeded: $(cat "$TMP/move")"
has 'exited on the source node' <"$TMP/move" || fail "$(cat "$TMP/move")"
wait_get n1 apps '[.[] | "\(.app) \(.node) \(.state)"] | join(",")' "redis-server n1 running"
wait_for "an answer" 5 answers
assert_eq "$(copies)" 1 "copies"
on n1 rm /run/shut
on n2 netctl service del redis-server
wait_get n1 apps length 0

wrote() { [ "$(on n1 pgrep -c -x sleep)" = 2 ]; } # One sleep process is the application, and the other is its reader.
talk()
{
	on n1 sh -c 'ssi-run --name talks sh -c "head -c 100000 /dev/zero; exec sleep 1000" | sleep 1000' >"$TMP/talks" 2>&1 &
	talks=$!
	wait_for "the program has written its output" 10 wrote
	wait_get n1 apps '.[0].state' running
}

step "the program exits before the freeze with unread output, and the migration still ends"
talk
begin talks
on n1 netctl signal talks KILL
wait_for "no migration is in progress" 10 settled
wait $! && fail "the migration unexpectedly succeeded: $(cat "$TMP/move")"
wait_get n2 apps length 0
on n1 test -S /run/netssi/apps/talks || fail "the supervisor has also exited"
on n1 rm /run/shut
on n1 pkill -KILL -x sleep
wait $talks || :

step "the program exits with unread output while netd is down, and its name is released"
talk
cluster netd n1 kill
on n1 sh -c 'echo 1 >/sys/fs/cgroup/ssi.slice/ssi-talks.scope/cgroup.kill'
cluster netd n1 start
wait_get n2 apps length 0
on n1 test -S /run/netssi/apps/talks || fail "the supervisor has also exited"
on n1 pkill -KILL -x sleep
wait $talks || :
