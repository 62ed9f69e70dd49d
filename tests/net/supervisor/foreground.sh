#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Test stdio, signals and exit status of ssi-run in the foreground, before and after a migration.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

step "standard streams and exit status"
assert_eq "$(echo word | on n1 ssi-run cat)" word
assert_eq "$(on n1 ssi-run sh -c 'echo out; echo err >&2' 2>/dev/null)" out
assert_eq "$(on n1 ssi-run sh -c 'echo out; echo err >&2' 2>&1 >/dev/null)" err
assert_fails 42 on n1 ssi-run sh -c 'exit 42'
assert_fails 137 on n1 ssi-run --name killed sh -c 'kill -KILL $$'
assert_eq "$(on n1 sh -c 'head -c 1000000 /dev/zero | ssi-run cat | wc -c')" 1000000

step "the program gets the user's own pipes, and the supervisor keeps none"
# shellcheck disable=SC2016
assert_eq "$(on n1 sh -c 'ssi-run --user nobody sh -c "readlink /proc/self/fd/1 >/dev/stdout" | { cat; readlink /proc/self/fd/0; }' | uniq -d | wc -l)" 1
on n1 sh -c 'ssi-run --name first sh -c "until [ -e /share/close ]; do sleep 0.1; done; exec sleep 1d >&- 2>&-" 2>&1 |
	ssi-run --name second cat' </dev/null >"$TMP/out" 2>&1 &
wait_get n1 apps 'map(select(.state == "running")) | length' 2
on n1 netctl migrate first n2
touch "$NETDIR/share/close"
wait_for "the end of the pipe" 10 app_is_gone second
on n1 netctl signal first KILL
wait $!

step "parallel programs do not mix their lines in a named pipe"
on n1 mkfifo /run/lines
# shellcheck disable=SC2016
assert_eq "$(on n1 sh -c 'for w in 1 2; do ssi-run --name w$w sh -c "for i in \$(seq 3000); do printf \"%099d\\\\n\" $w; done" & done >/run/lines &
	{ sleep 1; cat; } </run/lines | sort -u | wc -l' </dev/null)" 2 "different lines"

step "signals are forwarded to the application"
on n1 ssi-run --name trap sh -c 'trap "echo caught; exit 9" TERM; echo ready; while :; do sleep 0.05; done' >"$TMP/out" &
wait_for "the program" 5 grep -q ready "$TMP/out"
on n1 pkill -TERM -o -f 'ssi-run --name trap'
assert_fails 9 wait $!
grep -q caught "$TMP/out" || fail "the signal did not arrive"

step "the log of a detached program is kept after it exits"
fails_early 3 'exited immediately' ssi-run --name ended --detach sh -c 'echo broken; exit 3'
wait_get n1 apps 'length' 0
on n1 netctl logs ended | has broken || fail "the program's final output is lost"
assert_eq "$(on n2 netctl logs ended -j | jq -r '.[0] | "\(.state) \(.node)"')" "ended n1"
assert_fails 1 on n2 netctl logs never

step "after a migration, stdio stays connected to the supervisor on the home node"
mkfifo "$TMP/in"
on n1 ssi-run --name echo sh -c 'trap "echo caught" USR1; echo ready; while read -r line; do echo "got $line"; done; exit 5' <"$TMP/in" >"$TMP/out" 2>"$TMP/err" &
supervisor=$!
exec 7>"$TMP/in"
wait_for "the program" 5 grep -q ready "$TMP/out"
echo one >&7
wait_for "an answer" 5 grep -q 'got one' "$TMP/out"
on n1 netctl migrate echo n2
wait_get n3 apps '.[0] | "\(.app) \(.node)"' "echo n2"
echo two >&7
wait_for "an answer from n2" 5 grep -q 'got two' "$TMP/out"
on n3 netctl migrate echo n3
echo three >&7
wait_for "an answer from n3" 5 grep -q 'got three' "$TMP/out"
on n1 pkill -USR1 -o -f 'ssi-run --name echo'
wait_for "the signal on n3" 5 grep -q caught "$TMP/out"
exec 7>&-
assert_fails 5 wait $supervisor
assert_eq "$(grep -c '^got' "$TMP/out")" 3 "lines"

full || exit 0
step "a signal sent while the application is frozen is delivered"
gate='[ "$2" = swrk ] && while [ ! -e /run/gate ]; do sleep 0.05; done; exec /opt/criu-testing/criu "$@"'
on n3 sh -c 'printf "%s\n" "#!/bin/sh" "$1" >/etc/netssi/criu && chmod +x /etc/netssi/criu &&
	echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' sh "$gate"
cluster netd n3 stop
cluster netd n3 start
wait_get n3 status '.[0].state' up
wait_get n1 vips '.[0].nodes[] | select(.node == "n3") | .state' up
on n1 ssi-run --name late sh -c 'trap "echo caught; exit 7" TERM; echo ready; while :; do sleep 0.05; done' >"$TMP/late" &
supervisor=$!
wait_for "the program" 5 grep -q ready "$TMP/late"
on n1 netctl migrate late n3 >"$TMP/move" 2>&1 &
move=$!
wait_get n2 moves '.[0].step' image-complete 20
on n1 pkill -TERM -o -f 'ssi-run --name late'
on n3 touch /run/gate
wait $move || fail "$(cat "$TMP/move")"
assert_fails 7 wait $supervisor
has caught <"$TMP/late"

step "a signal sent during a migration between two other nodes is delivered"
on n3 rm /run/gate
on n1 ssi-run --name later sh -c 'trap "echo caught" USR1; trap "exit 7" TERM; echo ready; while :; do sleep 0.05; done' >"$TMP/later" &
supervisor=$!
wait_for "the program" 5 grep -q ready "$TMP/later"
on n1 netctl migrate later n2
on n1 netctl migrate later n3 >"$TMP/move" 2>&1 &
move=$!
wait_get n2 moves '.[0].step' image-complete 20
on n1 pkill -USR1 -o -f 'ssi-run --name later'
on n3 touch /run/gate
wait $move || fail "$(cat "$TMP/move")"
wait_for "the signal on n3" 5 grep -q caught "$TMP/later"

step "SIGTERM to the supervisor thaws a frozen application on another node"
on n2 netctl freeze later
on n1 pkill -TERM -o -f 'ssi-run --name later'
assert_fails 7 wait $supervisor
assert_eq "$(grep -c caught "$TMP/later")" 1 "times that the signal came"

step "an sd_notify message sent while the home node's netd is down reaches the service manager"
on n1 python3 -c '
import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("/run/manager")
while True: print(s.recv(4096).decode(), flush=True)' >"$TMP/manager" &
listens() { on n1 test -S /run/manager; }
wait_for "the service manager" 10 listens
on n1 env NOTIFY_SOCKET=/run/manager ssi-run --name tells python3 -c '
import os, socket, time
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
tell = lambda text: s.sendto(text, os.environ["NOTIFY_SOCKET"])
tell(b"STATUS=starts")
while not os.path.exists("/run/speak"): time.sleep(0.01)
tell(b"READY=1")
os.remove("/run/speak")
time.sleep(1000)' &
supervisor=$!
wait_for "the program sends its notification" 10 has STATUS=starts "$TMP/manager"
on n1 netctl migrate tells n2
cluster netd n1 stop
on n2 touch /run/speak
spoke() { on n2 test ! -e /run/speak; }
wait_for "the program sends its notification" 5 spoke
cluster netd n1 start
wait_for "the notification arrives on n1" 10 has READY=1 "$TMP/manager"
on n1 pkill -f /run/manager
on n2 netctl signal tells KILL
assert_fails 137 wait $supervisor

step "no input is lost across netd restarts on both nodes, another migration and the return home"
feed()
{
	local i=0
	while [ ! -e "$TMP/enough" ]; do
		printf '%0999d\n' $((i += 1))
		sleep 0.002
	done
}
on n1 ssi-run --name copy sh -c 'cat; exit 3' < <(feed | tee "$TMP/fed") >"$TMP/copied" &
supervisor=$!
copied() { stat -c %s "$TMP/copied"; }
copied_past() { [ "$(copied)" -gt "$1" ]; }
makes_progress() { wait_for "more copied output" 20 copied_past $(($(copied) + 20000)); }
makes_progress
on n1 netctl migrate copy n2
on n1 ssi-run --name brief sh -c 'trap "echo last; exit 6" TERM; echo ready; while :; do sleep 0.05; done' >"$TMP/brief" &
brief=$!
wait_for "the program" 5 grep -q ready "$TMP/brief"
on n1 netctl migrate brief n2
back()
{
	cluster netd "$1" start
	wait_get "$1" status '.[0].state' up
	wait_get "$1" vips '.[0].nodes[] | select(.node == "'"$1"'") | .state' up
	makes_progress
}
cluster netd n1 stop
on n2 netctl signal brief TERM # The output and status of a program that exits now must also arrive.
wait_get n2 apps length 1
back n1
assert_fails 6 wait $brief
has last <"$TMP/brief"
cluster netd n2 stop
back n2
for node in n3 n1; do
	on n2 netctl migrate copy $node
	makes_progress
done
touch "$TMP/enough"
assert_fails 3 wait $supervisor
cmp "$TMP/fed" "$TMP/copied"

if full; then
	step "the application exits, and its output is not read until after the remote supervisor's timeout"
	mkfifo "$TMP/slow"
	on n1 ssi-run --name much sh -c 'echo ready; read -r word; seq 27000; exit 4' <"$TMP/in" >"$TMP/slow" &
	supervisor=$!
	exec 7>"$TMP/in" 8<"$TMP/slow"
	read -r word <&8
	on n1 netctl migrate much n2
	echo go >&7
	wait_get n1 apps length 0 20
	sleep 130 # Exceed every supervisor timeout.
	cmp <(cat <&8) <(seq 27000)
	exec 7>&- 8<&-
	assert_fails 4 wait $supervisor
fi

last() { on n2 netctl logs "$app" -j | jq -r '.[0].lines[-1]' | sed 's/^0*//'; }
logs_past() { local n; n=$(last) && [ "${n:-0}" -gt "$1" ]; }
# Wait for more log output than the pipe and all other buffers can hold.
logs_on() { wait_for "lines in the log" 20 logs_past 1; wait_for "the log grows" 20 logs_past $(($(last) + 500)); }
counts() { on n1 ssi-run --name "$app" sh -c 'i=0; while :; do i=$((i + 1)); printf "%0999d\n" $i; sleep 0.002; done'; }

step "the home supervisor is killed: the application continues and writes to the log, also after migrating"
app=left
counts >"$TMP/left" &
supervisor=$!
wait_for "the program" 5 test -s "$TMP/left"
on n1 netctl migrate left n2
on n1 pkill -KILL -o -f 'ssi-run --name left'
wait $supervisor || :
logs_on
on n1 netctl migrate left n3
logs_on
on n1 netctl signal left KILL

step "the home node fails: the application continues and writes to the log"
app="talk"
counts >"$TMP/talk" &
wait_for "the program" 5 test -s "$TMP/talk"
on n1 netctl migrate talk n2
cluster kill n1
logs_on
