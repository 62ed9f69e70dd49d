#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Test ssi-run on one node, with a mock netd that grants application names: stdio, signals, exit status and
# invalid input.
export NETD=0
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 1
tmpdir

! grep -qF "$TEST_TOP" "$TEST_O/bin/ssi-init" || fail "nodes that built ssi-init in different places have different ones"
left() { on n1 sh -c 'ls -A /run/netssi/apps /run/netssi/lock /run/netssi/images 2>/dev/null | grep -v :; ls -d /sys/fs/cgroup/ssi.slice/*.scope 2>/dev/null; :'; }
nothing_left() { prints_nothing left; }

step "ssi-run fails if netd is not running"
assert_fails 125 on n1 ssi-run true 2>"$TMP/err"
grep -q 'netd is not running' "$TMP/err"
wait_for "nothing to be left behind" 5 nothing_left

on n1 supervisor-call netd n1 >"$TMP/netd" 2>&1 &
at_exit "kill $!"
wait_for "the mock netd listens" 5 on n1 test -S /run/netssi/netd.sock

step "invalid input"
assert_fails 125 on n1 ssi-run 2>"$TMP/err"
grep -q 'no command given' "$TMP/err"
assert_fails 125 on n1 ssi-run --nmae x true 2>"$TMP/err"
grep -q 'unknown option --nmae' "$TMP/err"
assert_fails 125 on n1 ssi-run --name 'a/b' true 2>"$TMP/err"
assert_fails 125 on n1 ssi-run --user nobody-here true 2>"$TMP/err"
grep -q "unknown user 'nobody-here'" "$TMP/err"
assert_fails 125 on n1 ssi-run --data /no/such true 2>"$TMP/err"
assert_fails 125 on n1 ssi-run --name refused true 2>"$TMP/err"
grep -q 'runs on n9; choose another with --name' "$TMP/err"
assert_fails 127 on n1 ssi-run no-such-program 2>"$TMP/err"
assert_fails 126 on n1 ssi-run /etc/passwd 2>"$TMP/err"
wait_for "nothing to be left behind" 5 nothing_left

step "standard streams and exit status"
assert_eq "$(echo word | on n1 ssi-run cat)" word
assert_eq "$(on n1 ssi-run sh -c 'echo out; echo err >&2' 2>/dev/null)" out
assert_eq "$(on n1 ssi-run sh -c 'echo out; echo err >&2' 2>&1 >/dev/null)" err
assert_fails 42 on n1 ssi-run sh -c 'exit 42'
assert_fails 137 on n1 ssi-run --name killed sh -c 'kill -KILL $$'
assert_eq "$(on n1 sh -c 'head -c 3000000 /dev/zero | ssi-run cat | wc -c')" 3000000
assert_eq "$(on n1 sh -c 'ssi-run yes | head -n 1')" y
# /dev/null must not be replaced with a pipe, because smbd -F exits at EOF on a stdin pipe.
assert_eq "$(on n1 ssi-run readlink /proc/self/fd/0 </dev/null)" /dev/null
assert_eq "$(on n1 ssi-run --user nobody sh -c 'cat; readlink /proc/self/fd/0' </dev/null)" /dev/null
assert_eq "$(on n1 ssi-run --user nobody id -un)" nobody
assert_eq "$(on n1 ssi-run --user nobody sh -c 'echo hi >/dev/stderr' 2>&1)" hi
assert_eq "$(on n1 ssi-run sh -c 'readlink /proc/self/ns/ipc | cut -d: -f1; ls /proc | grep -c "^[0-9]"' | sed -n 1p)" ipc

step "all processes of an application are killed when its main process exits"
on n1 ssi-run --name family sh -c 'sleep 1000 & sleep 1000 & exit 3' || assert_eq $? 3
wait_for "nothing to be left behind" 5 nothing_left

step "signals are forwarded to the application"
on n1 ssi-run --name trap sh -c 'trap "echo caught; exit 9" TERM; echo ready; while :; do sleep 0.05; done' >"$TMP/out" &
wait_for "the program" 5 grep -q ready "$TMP/out"
on n1 pkill -TERM -o -f 'ssi-run --name trap'
assert_fails 9 wait $!
grep -q caught "$TMP/out" || fail "the signal did not arrive"
on n1 ssi-run --name plain sleep 1000 &
wait_for "the application runs" 5 on n1 sh -c 'supervisor-call plain check | grep -q ok'
on n1 pkill -TERM -o -f 'ssi-run --name plain'
assert_fails 143 wait $!
on n1 ssi-run --name bykeeper sleep 1000 &
wait_for "the application runs" 5 on n1 sh -c 'supervisor-call bykeeper check | grep -q ok'
assert_match "$(on n1 supervisor-call bykeeper check notes=7 || :)" 'malformed message.*notes' "a wrong type"
on n1 supervisor-call bykeeper signal sig=10
assert_fails 138 wait $!

step "job control: SIGTSTP and SIGCONT"
# Use a single process. A shell that is starting a child waits for the child and may not show as stopped.
on n1 ssi-run --name tick sh -c 'echo tick; exec sleep 999' >"$TMP/out" &
wait_for "the application runs" 5 grep -q tick "$TMP/out"
stat_of() { on n1 ps -o stat= -p "$(on n1 pgrep -o -f "$1")" | cut -c1; }
on n1 pkill -TSTP -o -f 'ssi-run --name tick'
stopped() { [ "$(stat_of 'ssi-run --name tick')" = T ] && [ "$(stat_of '^sleep 999')" = T ]; }
wait_for "both stopped" 5 stopped
on n1 pkill -CONT -o -f 'ssi-run --name tick'
both_resumed() { [ "$(stat_of 'ssi-run --name tick')" != T ] && [ "$(stat_of '^sleep 999')" != T ]; }
wait_for "both processes resume" 5 both_resumed
on n1 pkill -HUP -o -f 'ssi-run --name tick'
assert_fails 129 wait $!

step "application names are unique"
on n1 ssi-run --name one sleep 1000 &
first=$!
wait_for "the application runs" 5 on n1 sh -c 'supervisor-call one check | grep -q ok'
assert_fails 125 on n1 ssi-run --name one true 2>"$TMP/err"
grep -q 'already has a supervisor on this node' "$TMP/err"
on n1 sh -c 'kill -KILL $(pgrep -o -f "ssi-run --name one")'
wait $first || :
wait_for "the application exits with its supervisor" 5 on n1 sh -c '! pgrep -x sleep'
assert_eq "$(on n1 ssi-run --name one echo again)" again

step "detached applications"
assert_eq "$(on n1 ssi-run --detach --name bg sh -c 'echo line 1; echo line 2; sleep 1000')" "bg /run/netssi/log/bg.log"
wait_for "the program's output" 5 on n1 sh -c 'supervisor-call bg logs lines=10 | grep -q "line 2"'
assert_match "$(on n1 supervisor-call bg logs lines=1)" '"lines":\["line 2"\]'
on n1 supervisor-call bg signal sig=15
wait_for "the application exits" 5 nothing_left
assert_fails 127 on n1 ssi-run --detach no-such-program 2>/dev/null
fails_early 7 'exited immediately; see its output in /run/netssi/log/brief.log' ssi-run --detach --name brief sh -c 'exit 7'
fails_early 125 'background processes were killed; run it in the foreground' ssi-run --detach --name daemon \
	sh -c 'rm -f /run/there; setsid sh -c "touch /run/there; sleep 1000" & until [ -e /run/there ]; do :; done'
on n1 ssi-run --name twice sh -c 'setsid sh -c "(sleep 0.1; touch /run/twice; exec sleep 1000) &"; until [ -e /run/twice ]; do sleep 0.01; done' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'twice exited, and its background processes were killed'

step "sd_notify readiness is forwarded to the service manager"
on n1 sh -c 'socat -u UNIX-RECV:/run/notified OPEN:/run/notified.txt,creat & echo $! >/run/socat.pid'
wait_for "the manager's socket" 5 on n1 test -S /run/notified
# shellcheck disable=SC2016
on n1 sh -c 'umask 007; NOTIFY_SOCKET=/run/notified exec timeout 60 ssi-run --user nobody --name service sh -c "$1"' sh 'printf "MAINPID=7\nREADY=1\n" | socat -u - UNIX-SENDTO:$NOTIFY_SOCKET; until [ -s /run/notified.txt ]; do sleep 0.02; done'
notified() { [ "$(on n1 cat /run/notified.txt)" = READY=1 ]; }
wait_for "the service manager receives only READY=1" 5 notified
on n1 sh -c 'kill $(cat /run/socat.pid)'

wait_for "nothing to be left behind" 5 nothing_left
