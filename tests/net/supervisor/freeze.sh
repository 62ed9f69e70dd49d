#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies netctl freeze and thaw. No process of a frozen application runs, no connection is lost, and other
# operations on the application are refused or deferred.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

is() { wait_get n2 apps '.[] | select(.app == "'"${2:-redis-server}"'") | .state' "$1"; }
count() { sed -n 's/^\([0-9]*\),.*/\1/p' "$TMP/count" | tail -n 1; }
counts_past() { [ "$(count)" -gt "$1" ]; }
check_progress() { wait_for "the client makes progress" 20 counts_past "$(($(count) + 20))"; }
# bad WORDS NODE CMD...: expect CMD to exit with status 1 and one error line that matches WORDS.
bad()
{
	local rc=0 words=$1
	shift
	on "$@" >"$TMP/out" 2>"$TMP/err" </dev/null || rc=$?
	[ $rc = 1 ] || fail "'$*' ended with $rc: $(cat "$TMP/out" "$TMP/err")"
	assert_eq "$(wc -l <"$TMP/err")" 1 "lines on stderr: $(cat "$TMP/err")"
	assert_match "$(cat "$TMP/err")" "$words.*; ."
}

redis n1
wait_for "an answer" 5 answers
count_begin -i 5 -c 5

step "a frozen application does not run"
on n2 netctl freeze redis-server -j >"$TMP/json"
jq -e '.[0] | .app == "redis-server" and .node == "n1" and .state == "frozen" and .changed' "$TMP/json" >/dev/null || fail "$(cat "$TMP/json")"
is frozen
ticks() { on n1 sh -c 'for p in $(pgrep -x redis-server); do cut -d" " -f14,15 /proc/$p/stat; done'; }
before=$(ticks)
assert_fails 124 on client timeout 1 redis-cli -h $VIP PING
assert_eq "$(ticks)" "$before" "CPU time"
wait_get n2 "ports :6379" '.[0] | "\(.node) \(.app) \(.state)"' "n1 redis-server owned"

{ on n1 netctl explain 10.77.0.250 $VIP:6379 || :; } | has 'was frozen.*netctl thaw redis-server'

step "a second freeze changes nothing; migration and checkpoint are refused"
assert_eq "$(on n1 netctl freeze redis-server)" unchanged
bad 'frozen' n1 netctl migrate redis-server n2
bad 'frozen' n2 netctl migrate redis-server n2 --dry-run
bad 'frozen' n1 netctl checkpoint redis-server /var/tmp/kept
bad 'nobody' n1 netctl freeze nobody
is frozen

step "the application stays frozen across a netd restart"
cluster netd n1 kill
cluster netd n1 start
wait_get n1 status '.[0].state' up
assert_eq "$(get n1 apps '.[0].state')" frozen
assert_eq "$(ticks)" "$before" "CPU time"

step "after the thaw, the client continues on the same connections"
on n2 netctl thaw redis-server | has 'thawed on n1'
is running
assert_eq "$(on n1 netctl thaw redis-server)" unchanged
check_progress
assert_eq "$(on n1 sh -c 'find /sys/fs/cgroup/ssi.slice -name frozen | wc -l')" 0 "cgroups left"

step "freeze and thaw repeatedly under load, then migrate"
for i in 1 2 3 4 5; do
	on n1 netctl freeze redis-server
	on n1 netctl thaw redis-server
done
check_progress
on n1 netctl migrate redis-server n2 | has 'migrated to n2'
on n1 netctl freeze redis-server | has 'frozen on n2'
on n1 netctl thaw redis-server
check_progress
count_end

# The first child processes get PIDs just below pid_max.
step "all processes of an application that forks continuously are frozen"
cat >"$TMP/forks" <<'END'
#!/bin/sh
echo $(($(cat /proc/sys/kernel/pid_max) - 1000)) >/proc/sys/kernel/ns_last_pid
for i in 1 2 3 4 5 6 7 8; do
	while :; do /bin/true; echo >>/run/forked; done &
done
wait
END
on n1 sh -c 'cat >/run/forks; chmod +x /run/forks' <"$TMP/forks"
on n1 ssi-run --detach --name forks /run/forks
size() { on n1 stat -c %s /run/forked; }
grows() { [ "$(size)" -gt "$1" ]; }
wait_for "the application writes" 10 grows 100
on n2 netctl freeze forks
was=$(size)
threads() { on n1 sh -c 'cat /sys/fs/cgroup/ssi.slice/ssi-forks.scope/frozen/cgroup.events'; }
assert_match "$(threads)" 'frozen 1'
on client sleep 1
assert_eq "$(size)" "$was" "bytes written while frozen"
on n2 netctl thaw forks
wait_for "the application writes again" 10 grows "$was"
on n2 netctl freeze forks

step "a signal is deferred until the thaw; KILL thaws the application"
on n2 netctl signal forks TERM
is frozen forks
on n2 netctl signal forks KILL
ended() { [ "$(get n1 apps 'map(select(.app == "'"$1"'")) | length')" = 0 ]; }
wait_for "the process exits" 10 ended forks
no_scope() { on n1 sh -c '! [ -e /sys/fs/cgroup/ssi.slice/ssi-forks.scope ]'; }
wait_for "the cgroup is removed" 10 no_scope

step "SIGTERM to the supervisor thaws and terminates the application"
on n1 sh -c 'ssi-run --name held sh -c "trap \"echo bye; exit 7\" TERM; echo up; while :; do sleep 0.1; done" >/run/held.out 2>&1 & echo $! >/run/held.pid; wait $!; echo $? >/run/held.rc' &
up() { on n1 grep -q up /run/held.out; }
wait_for "the application runs" 10 up
on n2 netctl freeze held
on n1 sh -c 'kill $(cat /run/held.pid)'
wait_for "the process exits" 10 ended held
wait
assert_eq "$(on n1 cat /run/held.rc)" 7
assert_match "$(on n1 cat /run/held.out)" bye

step "killing the supervisor leaves no processes and no cgroup"
on n1 ssi-run --detach --name gone sleep 1000
on n1 netctl freeze gone
on n1 sh -c 'kill -9 $(pgrep -f "^ssi-run --detach --name gone")'
wait_for "the process exits" 10 ended gone
none() { on n1 sh -c '! [ -e /sys/fs/cgroup/ssi.slice/ssi-gone.scope ] && ! pgrep -x sleep'; }
wait_for "no process or cgroup remains" 10 none
