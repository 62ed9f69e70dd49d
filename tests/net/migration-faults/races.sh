#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Race a migration against a second migration, the application's exit, a new VIP, a stopped netd and a node that
# leaves. Verify that the application runs on at most one node and that no leftover state blocks later
# operations.
. "${TEST_TOP:?}/tests/net/lib.sh"
export NETD_BIN=$TEST_O/bin/netd-probe # This build lets kddm-bench write many log entries.
cluster_up
cp "$TEST_O/bin/kddm-bench" "$NETDIR/share/"
# Slow down restores on n3, and block them while /run/shut exists, so that other events can intervene.
gate_criu n3 true 'sleep 0.5'
cluster_vip
tmpdir
copies() { local n sum=0; for n in n1 n2 n3; do sum=$((sum + $(on $n pgrep -c -x redis-server || :))); done; echo $sum; }
settled() { same_value n1 moves length 0 && same_value n2 moves length 0; }
moving() { same_value n1 moves length 1; }

redis n1
wait_for "an answer" 5 answers

step "of two simultaneous migrations to different nodes, at least one succeeds and one copy remains"
failed=0
on n1 netctl migrate redis-server n2 >"$TMP/1" 2>&1 &
on n3 netctl migrate redis-server n3 >"$TMP/2" 2>&1 || failed=1
wait $! || failed=$((failed + 1))
[ $failed -lt 2 ] || fail "both failed: $(cat "$TMP/1" "$TMP/2")"
wait_for "no migration is in progress" 10 settled
assert_eq "$(copies)" 1 "copies"
wait_for "an answer" 5 answers

step "the application is killed at various points of a migration"
for ms in 001 050 150 300 450; do
	[ "$(get n1 apps '.[0].node')" = n1 ] || on n1 netctl migrate redis-server n1
	on n1 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
	wait_for "the migration starts" 5 moving
	sleep 0.$ms # Vary the timing; the test must pass with any delay.
	on n3 netctl signal redis-server KILL >/dev/null 2>"$TMP/err" || :
	wait $! || :
	if ! same_value n1 apps length 0; then # No process was able to receive the signal.
		wait_for "no migration is in progress" 10 settled
		on n3 netctl signal redis-server KILL >/dev/null 2>&1 || :
	fi
	wait_get n1 apps length 0
	wait_get n1 "ports :6379" length 0
	wait_for "no migration is in progress" 10 settled
	none() { [ "$(copies)" = 0 ]; }
	wait_for "no copy is left" 5 none
	redis n1 >/dev/null
	wait_for "an answer" 5 answers
done

step "a new VIP waits for the end of a freeze, and the target gets the port on that VIP"
SECOND=10.77.0.101
image_complete() { same_value n2 moves '.[0].step' image-complete; }
on n3 touch /run/shut
on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
wait_for "the image is complete" 10 image_complete
migration=$!
assert_fails 124 on n1 timeout 3 netctl vip add $SECOND/24 --force --publish-all
assert_eq "$(get n1 vips length)" 1 "VIPs during the freeze"
on n3 rm /run/shut
wait $migration || fail "$(cat "$TMP/move")"
assert_eq "$(on n1 netctl -j vip add $SECOND/24 --force --publish-all | jq '.[0].changed')" true "a change after the interrupted command"
wait_for "an answer on the new VIP" 5 on client timeout 2 redis-cli -h $SECOND PING
assert_eq "$(get n1 'ports :6379' 'map(.node) | unique | join(",")')" n3 "the owners of the port"
on n1 netctl vip del $SECOND

step "netd on the source is stopped until the node is declared dead, then resumes: only the target's copy survives"
[ "$(get n1 apps '.[0].node')" = n1 ] || on n1 netctl migrate redis-server n1
count_begin -i 5
on n3 touch /run/shut
on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
wait_for "the image is complete" 10 image_complete
on n1 pkill -STOP -x netd
on n3 rm /run/shut
wait_get n2 nodes '.[] | select(.node == "n1") | .state' dead 20
wait_get n2 apps '.[0] | "\(.node) \(.state)"' "n3 running"
on n1 pkill -CONT -x netd
wait $! || :
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
one() { [ "$(copies)" = 1 ]; }
wait_for "the frozen copy is gone" 10 one
assert_eq "$(on n3 pgrep -c -x redis-server)" 1 "copies on n3"
lines=$(wc -l <"$TMP/count")
more() { [ "$(wc -l <"$TMP/count")" -gt $((lines + 20)) ]; }
wait_for "the client makes progress" 10 more
count_end
on n2 netctl migrate redis-server n1

step "the source learns of the switchover only from a Raft snapshot, and still kills its frozen copy"
on n2 netctl set lease_ms 54000 >/dev/null
long() { [ "$(get n1 status '.[0].lease_left_ms')" -gt 50000 ]; }
wait_for "a long lease" 20 long
on n3 touch /run/shut
on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
wait_for "the image is complete" 10 image_complete
on n1 pkill -STOP -x netd
on n3 rm /run/shut
wait_get n2 apps '.[0] | "\(.node) \(.state)"' "n3 running"
on client /share/kddm-bench batch /share/n2.probe 400000 1000 4
on n1 pkill -CONT -x netd
wait $! || :
wait_for "the frozen copy is gone" 10 one
wait_for "no migration is in progress" 10 settled
wait_for "an answer" 5 answers
on n2 netctl set lease_ms 3000 >/dev/null
on n2 netctl migrate redis-server n1

step "the target leaves the cluster during the migration"
on n1 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
wait_for "the migration starts" 5 moving
on n3 netctl leave --force
wait $! || :
wait_get n1 nodes length 2 20
wait_for "no migration is in progress" 20 settled
if same_value n1 apps length 1; then
	assert_eq "$(copies)" 1 "copies"
	wait_for "an answer" 5 answers
else # The migration had completed, so the leave terminated the application.
	assert_eq "$(copies)" 0 "copies"
	redis n1
fi

step "the next migration succeeds"
on n1 netctl migrate redis-server n2
wait_for "an answer" 5 answers

step "a program exits right after its migration, and ssi-run returns its output and status"
for i in 1 2 3; do
	on n1 rm -f /run/brief /run/brief.rc
	# shellcheck disable=SC2016
	on n1 sh -c 'ssi-run --name brief sh -c "echo up
		until [ -e /etc/n2 ]; do :; done; echo on n2; exit 7" >/run/brief 2>&1; echo $? >/run/brief.rc' &
	up() { on n1 grep -qs up /run/brief; }
	wait_for "the application runs" 10 up
	on n1 netctl migrate brief n2 >"$TMP/move" 2>&1 || :
	ended() { on n1 test -s /run/brief.rc; }
	wait_for "the supervisor exits" 10 ended
	assert_eq "$(on n1 cat /run/brief.rc) $(on n1 grep -c 'on n2' /run/brief)" "7 1" "status, and lines from there"
done
