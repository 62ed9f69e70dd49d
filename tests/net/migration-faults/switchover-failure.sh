#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Kill the target node, its CRIU or its netd after the switchover, but before the target has confirmed that
# the application runs. The application may already have run there, so the frozen source copy may resume
# only if it is certain that it has not. Otherwise, all its state must be removed and its name and port
# released immediately.
#
# Also verify that killing the frozen source copy does not terminate the migrated application.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 20000 # The lease must outlast the partition of n3 and a netd restart on a busy machine.

step_is() { same_value n2 moves '.[0].step' "$1"; }

redis n1
wait_for "an answer" 5 answers
session
assert_eq "$(in_session PING)" PONG
on n1 sh -c 'ssi-run --name front sleep 1000 >/run/front 2>&1; echo $? >/run/front.rc' &
wait_get n1 apps 'length' 2

while read -r app dies; do
	step "$app: delay the switchover with a partition, and keep CRIU from finishing"
	gate_criu n3
	on n3 touch /run/shut
	wait_get n3 status '.[0].state' up
	wait_get n3 vips '.[0].nodes[] | select(.node == "n3") | .state' up
	on n2 netctl migrate $app n3 >"$TMP/move" 2>&1 &
	move=$!
	wait_for "the image" 20 step_is image-complete
	cluster cut n3
	on n3 rm /run/shut
	restored() { on n3 supervisor-call $app hello 2>/dev/null | has '"state": *"restored"'; }
	wait_for "the restored, still frozen copy" 4 restored
	if [[ $dies = @(copy|late|both|all) ]]; then
		step "$app: the restored copy (and possibly netd and the supervisor) is killed before it runs, and the source resumes"
		[ "$dies" = copy ] || on n3 pkill -STOP -x ssi-run
		[ "$dies" != copy ] || on n3 pkill -KILL -x $app
		cluster heal n3
		if [ "$dies" != copy ]; then
			wait_for "the switchover" 20 step_is flipped
			[ "$dies" = late ] || cluster netd n3 kill
			on n3 pkill -KILL -x $app
			if [ "$dies" = all ]; then on n3 pkill -KILL -x ssi-run; else on n3 pkill -CONT -x ssi-run; fi
			[ "$dies" = late ] || cluster netd n3 start
		fi
		assert_fails 1 wait $move
		assert_match "$(cat "$TMP/move")" 'exited before the application could resume|netd restarted|supervisor on the target node has exited'
		wait_get n2 apps ".[] | select(.app == \"$app\") | \"\(.node) \(.state)\"" "n1 running" 20
		wait_get n2 moves length 0 20
		assert_eq "$(in_session PING)" PONG
		continue
	fi
	on n3 pkill -STOP -f 'criu.*( swrk|--rpc)'
	cluster heal n3
	wait_for "the switchover" 20 step_is flipped

	case $dies in
	netd)
		step "$app: netd on the target is killed and restarted, and the source waits for its report"
		cluster netd n3 kill
		cluster netd n3 start
		wait_get n3 status '.[0].state' up 20
		on n3 pkill -CONT -f 'criu.*( swrk|--rpc)'
		wait $move || fail "$(cat "$TMP/move")"
		wait_get n2 apps ".[] | select(.app == \"$app\") | \"\(.node) \(.state)\"" "n3 running" 20
		wait_for "an answer" 20 answers
		on n1 netctl migrate $app n1 >/dev/null
		continue
		;;
	leader)
		step "$app: the leader's netd is killed"
		leader=$(get n2 nodes '.[] | select(.leader).node')
		cluster netd "$leader" kill
		on n3 pkill -CONT -f 'criu.*( swrk|--rpc)'
		wait $move || :
		cluster netd "$leader" start
		wait_get "$leader" status '.[0].state' up 20
		wait_get n2 apps ".[] | select(.app == \"$app\") | \"\(.node) \(.state)\"" "n3 running" 20
		wait_get n2 moves length 0 20
		wait_for "an answer" 20 answers
		on n1 netctl migrate $app n1 >/dev/null
		continue
		;;
	criu)
		step "$app: CRIU is killed on the target; the source resumes unless the restored copy may have run"
		on n3 pkill -KILL -f 'criu.*( swrk|--rpc)'
		assert_fails 1 wait $move
		wait_get n2 moves length 0 20
		one_or_none() { [[ $(get n2 apps ".[] | select(.app == \"$app\") | \"\(.node) \(.state)\"") = @(|n1 running) ]]; }
		wait_for "the application runs on n1 or is gone" 20 one_or_none
		assert_eq "$(on n3 pgrep -c -x $app || :)" 0 "copies on n3"
		answers || redis n1
		wait_for "an answer" 20 answers
		continue
		;;
	original)
		step "$app: the frozen source process is killed, and its supervisor keeps serving the migrated copy"
		on n1 kill -KILL "$(on n1 supervisor-call $app hello | sed -n 's/.*"pid": *\([0-9]*\).*/\1/p')"
		exited() { on n1 supervisor-call $app hello 2>/dev/null | has '"undecided": *true'; }
		wait_for "the application exits" 10 exited
		on n3 pkill -CONT -f 'criu.*( swrk|--rpc)'
		wait $move || fail "$(cat "$TMP/move")"
		wait_get n2 apps ".[] | select(.app == \"$app\") | \"\(.node) \(.state)\"" "n3 running" 20
		wait_get n2 moves length 0 20
		on n1 test ! -e /run/front.rc || fail "the supervisor exited: $(on n1 cat /run/front)"
		on n1 netctl migrate $app n1 >/dev/null
		continue
		;;
	node)
		step "$app: the target node fails"
		cluster kill n3
		;;
	esac
	assert_fails 1 wait $move
	wait_get n2 "apps" "[.[] | select(.app == \"$app\")] | length" 0 20
	no_copy() { on n1 sh -c "! [ -e /run/netssi/apps/$app ] && ! [ -e /run/netssi/images/$app ]"; }
	wait_for "the application is cleaned up on n1" 20 no_copy
	cluster start n3
	wait_get n2 nodes '.[] | select(.node == "n3").state' up 20
done <<'END'
redis-server copy
redis-server late
redis-server both
redis-server all
redis-server netd
redis-server leader
redis-server criu
front original
front node
END

step "the home supervisor reports the loss, and the application can be started again on the source"
ended() { on n1 test -e /run/front.rc; }
wait_for "the supervisor exits" 10 ended
assert_match "$(on n1 cat /run/front)" 'n3'
on n1 ssi-run --detach --name front sleep 1000
wait_get n2 apps '[.[] | "\(.app) \(.node) \(.state)"] | sort | join(", ")' "front n1 running, redis-server n1 running" 20
