#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the freeze is bounded. At each step of a migration or checkpoint, a component hangs on either
# node. Within pause_ms one copy must run again and its clients must continue. Meanwhile `netctl status`
# must show which application is frozen and what it waits for.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
# A CRIU wrapper that waits while /run/shut exists. It also replaces the image files listed in /run/hangs
# with FIFOs that have no reader.
for n in n1 n3; do
	# shellcheck disable=SC2016
	gate_criu $n true '[ ! -e /run/hangs ] || for d in $(cat /run/hangs); do mkfifo "$d"; done'
done
cluster_vip
on n1 netctl set lease_ms 60000 # a hang must not count as a node failure
on n1 netctl set pause_ms 12000 # leaves time to query the status
tmpdir

count() { sed -n 's/^\([0-9]*\),.*/\1/p' "$TMP/count" | tail -n 1; }
counts_past() { [ "$(count)" -gt "$1" ]; }
copies() { local n sum=0; for n in n1 n2 n3; do sum=$((sum + $(on $n pgrep -c -x redis-server || :))); done; echo $sum; }
one_copy() { [ "$(copies)" = 1 ]; }
settled() { for n in n1 n2 n3; do same_value $n moves length 0 && same_value $n apps '.[0].state' running || return 1; done; }
step_is() { same_value n2 moves '.[0].step' "$1"; }
# runs_on NODE: check that one copy runs on NODE, its clients continue and nothing is frozen.
runs_on()
{
	wait_for "the migration ends" 30 settled
	wait_for "one copy" 10 one_copy
	assert_eq "$(get n2 apps '.[0].node')" "$1" "the application's node"
	wait_for "the client makes progress" 20 counts_past "$(($(count) + 20))"
	assert_eq "$(get n1 status '.[0].pauses | length')" 0 "frozen applications"
}
# Start a migration in the background, with its output in $TMP/move.
move()
{
	on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
	move=$!
}
undone()
{
	wait $move && fail "the migration succeeded unexpectedly: $(cat "$TMP/move")"
	assert_match "$(cat "$TMP/move")" "$1"
	runs_on n1
}
CRIU='criu.*( swrk|--rpc)'
signal() { on "$1" pkill -"$2" "$3" "$4"; }
shown() { get "$1" status '.[0].pauses[] | "\(.app) \(.for) \(.until)"' | has "$2"; }

redis n1
wait_for "an answer" 5 answers
count_begin -i 5

step "CRIU on the target node never restores; every node reports the freeze"
on n3 touch /run/shut
move
wait_for "n1 reports the freeze" 20 shown n1 'redis-server move n3 has restored the application'
wait_for "n2 reports the freeze" 20 shown n2 'redis-server move n3 has received the application'
assert_fails 1 on n2 netctl status --check >"$TMP/status"
assert_match "$(cat "$TMP/status")" 'redis-server on n1 has been frozen for [0-9]+ s'
undone 'still running on the source node: frozen for [0-9]+ s without progress, waiting until n3 has restored the application'
on n3 rm /run/shut
on n1 netctl set pause_ms 4000

step "CRIU on the source never starts; the journal also shows where the application waits"
on n1 touch /run/shut
move
undone 'timed out after [0-9]+ s, waiting until CRIU is ready'
assert_match "$(cluster log n1)" 'a thread of the application \([0-9]+\) waits in the kernel function [a-z_]*futex'
on n1 rm /run/shut

pages=/run/netssi/images/redis-server/pages-1.img
held() { on n1 sh -c 'grep -q "^TracerPid:[^0-9]*[1-9]" /proc/$(pgrep -x redis-server)/status'; }
on n1 sh -c "echo $pages >/run/hangs"
step "writing the images blocks forever"
# shellcheck disable=SC2016
cpus() { on n1 sh -c 'cat /proc/$(pgrep -x redis-server)/task/*/status' | grep Cpus_allowed_list; }
before=$(cpus)
move
undone 'still running on the source node: frozen for [0-9]+ s without progress, waiting until CRIU has dumped the application'
assert_eq "$(cpus)" "$before" "CPU affinity after CRIU was killed"
assert_match "$(cluster log n1)" 'criu \([0-9]+\) waits in the kernel function (wait_for_partner|fifo_open|[a-z_]*pipe)'

step "CRIU is stopped while it traces the server"
move
wait_for "CRIU traces the server" 20 held
signal n1 STOP -f "$CRIU"
on n1 sh -c "setsid cat $pages >/dev/null 2>&1 &" # unblock the image write
undone 'still running on the source node: frozen for [0-9]+ s without progress, waiting until CRIU has dumped the application'
on n1 rm /run/hangs

step "the source or target supervisor is stopped, or CRIU is stopped after the dump"
on n3 touch /run/shut
while read -r n how what; do
	move
	wait_for "the images" 20 step_is image-complete
	signal "$n" STOP "$how" "$what"
	undone 'still running on the source node: frozen'
	signal "$n" CONT "$how" "$what" || :
done <<-END
	n1 -x ssi-run
	n3 -x ssi-run
	n1 -f $CRIU
END
on n3 rm /run/shut

step "the network to n3 drops all packets, or netd on n3 hangs"
on n3 touch /run/shut
for how in cut netd; do
	move
	wait_for "the images" 20 step_is image-complete
	if [ $how = cut ]; then cluster cut n3; else signal n3 STOP -x netd; fi
	wait $move && fail "the migration succeeded unexpectedly: $(cat "$TMP/move")"
	assert_match "$(cat "$TMP/move")" 'still running on the source node'
	wait_for "the client makes progress" 20 counts_past "$(($(count) + 20))"
	if [ $how = cut ]; then cluster heal n3; else signal n3 CONT -x netd; fi
	runs_on n1
done

step "n1 is partitioned: without a quorum the application stays frozen, and the status says why"
move
wait_for "the images" 20 step_is image-complete
cluster cut n1
alone() { get n1 status '.[0].pauses[0].remedy' | has 'without a quorum the operation can be neither completed nor rolled back'; }
wait_for "the reason" 15 alone
at=$(count)
on n1 sleep 5
[ "$(count)" = "$at" ] || fail "the application resumed without a quorum"
cluster heal n1
wait $move && fail "the migration succeeded unexpectedly: $(cat "$TMP/move")"
runs_on n1
on n3 rm /run/shut

step "the restored copy hangs after the switchover without having run, so the application resumes on n1"
on n1 netctl set pause_ms 8000
while read -r how what; do
	on n3 touch /run/shut
	move
	wait_for "the images" 20 step_is image-complete
	cluster cut n3
	on n3 rm /run/shut
	restored() { on n3 supervisor-call redis-server hello 2>/dev/null | has '"state": *"restored"'; }
	wait_for "the copy" 20 restored
	signal n3 STOP "$how" "$what"
	cluster heal n3
	wait_for "the switchover" 20 step_is flipped
	undone 'until the restored application resumes on n3'
	signal n3 CONT "$how" "$what" || :
done <<-END
	-f $CRIU
	-x ssi-run
END

step "a checkpoint times out when CRIU blocks on writing the images"
on n1 netctl set pause_ms 4000
on n1 mkdir /var/saved
on n1 sh -c 'echo /var/saved/.redis-server/pages-1.img >/run/hangs'
assert_fails 1 on n2 netctl checkpoint redis-server /var/saved --leave-running 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'cannot dump the application: frozen for [0-9]+ s without progress, waiting until CRIU has dumped the application to /var/saved'
runs_on n1
on n1 rm /run/hangs
on n2 netctl checkpoint redis-server /var/saved --leave-running
runs_on n1
count_end

step "a large checkpoint gets extra time to load from a slow disk that shows no progress"
cli setrange large 100000000 x
on n2 netctl checkpoint redis-server /var/saved
wait_get n2 apps length 0
on n1 touch /run/shut
on n1 netctl restore /var/saved 2>"$TMP/err" &
restart=$!
reads() { on n1 test -d /run/netssi/images/redis-server; }
wait_for "the restore reads the checkpoint" 20 reads
signal n1 STOP -x ssi-run
on n1 sleep 8 # twice pause_ms
signal n1 CONT -x ssi-run
on n1 rm /run/shut
wait $restart || fail "$(cat "$TMP/err")"
wait_for "an answer" 10 answers
cli del large

step "a restore that hangs is cleaned up, and the next one succeeds"
on n2 netctl checkpoint redis-server /var/saved
wait_get n2 apps length 0
on n1 touch /run/shut
assert_fails 1 on n1 netctl restore /var/saved 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'cannot restore the application: frozen for [0-9]+ s without progress, waiting until CRIU has restored the application'
wait_get n2 apps length 0
on n1 rm /run/shut
on n1 netctl restore /var/saved
wait_for "an answer" 10 answers
