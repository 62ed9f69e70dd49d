#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that draining a node spreads its applications over the other nodes, and that the node accepts no
# applications until it is resumed.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

on_node() { get n1 apps '[.[] | select(.node == "'"$1"'")] | length'; }
drained() { wait_get "$1" nodes '[.[] | select(.drained).node] | join(" ")' "${2-}"; }
cannot()
{
	local rc=0
	on "$@" >"$TMP/out" 2>"$TMP/err" </dev/null || rc=$?
	[ $rc != 0 ] || fail "$* worked"
	assert_eq "$(grep -vc "^  " "$TMP/err")" 1 "lines on stderr without progress: $(cat "$TMP/err")"
}
exposed() { wait_get "$1" vips '.[0].nodes[] | select(.node == "'"$1"'") | .state' up; }

redis n2
wait_for "an answer" 5 answers
count_begin -i 5
for i in 1 2; do
	on n2 ssi-run --detach --name echo$i nc -lk 700$i
done
on n2 ssi-run --name front sleep 100000 </dev/null >"$TMP/front" 2>&1 &
front=$!
wait_get n1 apps '[.[] | select(.state == "running")] | length' 4

step "all applications migrate, half to each other node, and SIGTERM then ends only the home supervisor"
on n1 netctl drain n2 2>"$TMP/progress" | tee "$TMP/out"
grep -q 'n2 is drained: 4 applications migrated' "$TMP/out"
grep -q 'redis-server migrated, . left' "$TMP/progress"
assert_eq "$(on_node n1) $(on_node n2) $(on_node n3)" "2 0 2" "applications on n1, n2, n3"
wait_for "the supervisor knows of the drain" 10 grep -q 'continues to run on n[13]' "$TMP/front"
on n2 pkill -TERM -f '^ssi-run --name front'
assert_fails 143 wait $front
wait_get n3 apps '.[] | select(.app == "front").state' running
count_end

step "a drained node is shown as drained and accepts no applications"
drained n1 n2
drained n3 n2
assert_match "$(on n3 netctl)" 'node n2 is drained.*netctl resume n2' "status"
on n2 netctl nodes | has -E '^n2.* drained'
cannot n2 ssi-run --name new sleep 1000
assert_match "$(cat "$TMP/err")" 'drained.*resume'
cannot n1 netctl migrate redis-server n2
assert_match "$(cat "$TMP/err")" 'n2 is drained.*resume'
on n1 netctl drain n2 | has unchanged
on n2 netctl service add waiting --nodes n2 --no-wait -- sleep 1000
wait_get n2 services '.[0].state' waiting
on n2 netctl migrate redis-server "$(get n2 apps '.[] | select(.app == "redis-server").node')" | has unchanged

step "after resume, the node accepts applications and the waiting service starts"
assert_eq "$(get n1 apps '[.[] | select(.app == "waiting")] | length')" 0
on n3 netctl resume n2 | has n2
on n3 netctl resume n2 | has unchanged
drained n1 ''
wait_get n1 apps '.[] | select(.app == "waiting") | "\(.node) \(.state)"' "n2 running"
on n1 netctl service del waiting
on n1 netctl migrate redis-server n2 | has 'migrated to n2'
cannot n1 netctl drain nobody
assert_match "$(cat "$TMP/err")" 'nobody.*netctl nodes'

full || exit 0
step "an application that is migrating to the node when the drain begins does not stay there"
for ((i = 0; i < 4; i++)); do
	on n1 netctl migrate redis-server n1 >/dev/null
	on n1 netctl migrate redis-server n2 >"$TMP/out" 2>&1 &
	move=$!
	sleep 0.0$((i * 3))
	on n1 netctl drain n2 >/dev/null 2>&1
	wait $move || has drained <"$TMP/out" || fail "$(cat "$TMP/out")"
	assert_eq "$(on_node n2)" 0 "applications on n2, drained $((i * 30)) ms after the move began"
	on n1 netctl resume n2
done

step "a frozen application stays, and no migration is attempted"
on n1 netctl migrate echo1 n2 >/dev/null
on n1 netctl freeze echo1
cannot n1 netctl drain n2
assert_match "$(cat "$TMP/out")" '^echo1 stays: the application is frozen; run .netctl thaw.'
! grep 'echo1 to ' "$TMP/err" || fail "a migration was attempted"
on n1 netctl status | has 'node n2 is drained: it accepts no applications, but still has 1\b'
on n1 netctl thaw echo1
on n1 netctl resume n2

step "an application that is being checkpointed migrates when the checkpoint completes"
on n2 sh -c 'mkdir /var/tmp/job; : >/usr/shut
	mv /usr/bin/tar /usr/bin/tar.real # tar can only see files under /usr.
	printf "%s\n" "#!/bin/sh" "while [ -e /usr/shut ]; do sleep 0.02; done" "exec /usr/bin/tar.real \"\$@\"" >/usr/bin/tar; chmod +x /usr/bin/tar
	exec ssi-run --detach --name job --data /var/tmp/job sleep 1000'
wait_get n2 apps '.[] | select(.app == "job").state' running
on n2 netctl checkpoint job /var/tmp/kept --leave-running >"$TMP/kept" 2>&1 &
kept=$!
packs() { on n2 pgrep -f /usr/bin/tar >/dev/null; }
wait_for "tar" 20 packs
on n2 netctl drain >"$TMP/out" 2>"$TMP/progress" &
drain=$!
tried() { grep -q 'job to ' "$TMP/progress"; }
wait_for "drain reaches the application" 20 tried
on n2 rm /usr/shut
wait $kept || fail "$(cat "$TMP/kept")"
wait $drain || fail "$(cat "$TMP/out" "$TMP/progress")"
assert_eq "$(on_node n2)" 0 "applications on n2"
[ "$(grep -c 'job to ' "$TMP/progress")" -le 2 ] || fail "the progress message is repeated: $(cat "$TMP/progress")"
on n1 netctl signal job KILL
wait_get n1 apps '[.[] | select(.app == "job")] | length' 0
on n1 netctl resume n2

step "if migration to one node fails, drain tries another node"
for app in $(get n1 apps '.[] | select(.node == "n3").app'); do
	on n1 netctl migrate "$app" n1
done
# shellcheck disable=SC2016
on n3 sh -c 'printf "%s\n" "#!/bin/sh" "$1" >/etc/netssi/criu; chmod +x /etc/netssi/criu
	echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' sh '[ "$2" = swrk ] && exit 1; exec /opt/criu-testing/criu "$@"'
cluster netd n3 stop
cluster netd n3 start
wait_get n3 status '.[0].state' up
exposed n3
on n2 ssi-run --detach --name goes sleep 1000
on n2 timeout 100 netctl drain 2>"$TMP/progress" || fail "$(cat "$TMP/progress")"
grep -q 'goes to n3' "$TMP/progress" || fail "n3 was not tried: $(cat "$TMP/progress")"
assert_match "$(cat "$TMP/progress")" 'goes needs another target: .*CRIU'
assert has 'drain: cannot migrate application goes to n3' "$NETDIR/log/n2/netd.log"
assert_eq "$(on_node n2) $(on_node n3)" "0 0" "applications on n2 and n3"
on n1 netctl signal goes KILL
on n3 sh -c 'echo "criu = /opt/criu-testing/criu" >/etc/netssi/netd.conf'
cluster netd n3 stop
cluster netd n3 start
wait_get n3 status '.[0].state' up
exposed n3
on n1 netctl resume n2

step "an application that cannot migrate stays and is reported"
on n2 ssi-run --detach --name stuck held packets
is_stuck() { ! on n1 netctl migrate stuck n1 --dry-run >/dev/null 2>&1; }
wait_for "the pipe is open" 5 is_stuck
cannot n1 netctl drain n2
grep -q '^stuck stays: .*pipe in packet mode.*; ' "$TMP/out"
assert_eq "$(get n1 apps '[.[] | select(.node == "n2").app] | join(" ")')" stuck
on n1 netctl drain n2 -j >"$TMP/json" 2>/dev/null && fail "the command unexpectedly succeeded" || :
jq -e '.[0] | .node == "n2" and .changed == false and .stayed[0].app == "stuck" and .stayed[0].remedy' "$TMP/json" >/dev/null
on n1 netctl signal stuck KILL

step "a node stays drained across a reboot"
cluster kill n2
wait_get n1 nodes '.[] | select(.node == "n2").state' dead 20
cluster start n2
wait_get n1 nodes '.[] | select(.node == "n2").state' up 20
drained n2 n2
cannot n2 ssi-run --name new sleep 1000
on n1 netctl resume n2

step "leaving the cluster clears the drained state"
on n2 netctl drain >/dev/null
on n2 netctl leave
wait_get n1 nodes '[.[] | select(.node == "n2" and .state != "left")] | length' 0
on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file -
wait_get n1 nodes '.[] | select(.node == "n2") | "\(.state) \(.drained)"' "up false" 20

step "drain --until-boot ends at the next boot"
exposed n2
on n1 netctl migrate redis-server n2
on n2 netctl drain --until-boot | has 'n2 is drained: 1 application migrated'
drained n1 n2
cluster kill n2
wait_get n1 nodes '.[] | select(.node == "n2").state' dead 20
cluster start n2
wait_get n1 nodes '.[] | select(.node == "n2").state' up 20
drained n1 ''

step "after Ctrl-C, drain finishes the current migration and starts no more"
exposed n2
for app in redis-server echo1 echo2 front; do
	on n1 netctl migrate $app n2
done
slow='[ "$2" = swrk ] && while [ ! -e /run/gate ]; do sleep 0.05; done; exec /opt/criu-testing/criu "$@"'
for n in n1 n3; do
	on $n sh -c 'printf "%s\n" "#!/bin/sh" "$1" >/etc/netssi/criu && chmod +x /etc/netssi/criu &&
		echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' sh "$slow"
	cluster netd $n stop
	cluster netd $n start
	wait_get $n status '.[0].state' up
	exposed $n
done
on n2 sh -c 'netctl drain & echo $! >/run/drain.pid; wait' 2>"$TMP/progress" &
client=$!
wait_get n2 moves '.[0].step' image-complete 20
on n2 sh -c 'kill -INT "$(cat /run/drain.pid)" || kill -TERM "$(cat /run/drain.pid)"; kill -TERM "$(cat /run/drain.pid)"'
wait $client || :
for n in n1 n3; do on $n touch /run/gate; done
wait_get n1 moves length 0 20
wait_get n1 'apps' '[.[] | select(.node == "n2")] | length' 3
drained n1 n2
on n1 netctl drain n2 | has 'n2 is drained: 3 applications migrated'
