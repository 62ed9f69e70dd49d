#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Migrate applications using only the supervisor protocol, without netd. The test covers connections, stdio,
# signals, exit status, return to the home node and rollback. The test itself transfers the address
# 10.77.0.50 between the nodes.
export NETD=0
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
tmpdir

ADDR=10.77.0.50
CRIU=/opt/criu-testing/criu
on n1 test -x $CRIU || CRIU=criu
port=9000

call() { on "$1" supervisor-call "${@:2}"; }
field() { jq -r ".ok.$1"; }
number() { echo "${1#n}"; }
state() { call "$1" "$2" hello | jq -r .state; }

take_address()
{
	on "$1" ip addr del $ADDR/24 dev eth0 2>/dev/null || :
	on "$2" ip addr add $ADDR/24 dev eth0
	flush_neighbours client
}

# bring APP FROM TO: dump APP and transfer its images to TO, where a supervisor must be running.
#
# carry APP FROM TO: do the same, then restore APP on TO and leave it stopped.
#
# If `early` is set, CRIU is started in advance on both nodes. If `alone` is set, ssi-init is not migrated
# with the application.
early='' alone=''
bring()
{
	local app=$1 from=$2 to=$3 dir=/run/netssi/images/$1
	port=$((port + 1))
	[ -z "$early" ] || call "$from" "$app" ready dir="$dir" criu=$CRIU >/dev/null
	call "$from" "$app" dump dir="$dir" criu=$CRIU ${alone:+alone=true} >"$TMP/dump" || fail "dump: $(cat "$TMP/dump")"
	call "$to" "$app" recv dir="$dir" ${early:+criu=$CRIU} ${alone:+alone=true} listen=$port >"$TMP/recv" &
	call "$from" "$app" send dir="$dir" connect="10.77.0.$(number "$to"):$port" >"$TMP/send" || fail "send: $(cat "$TMP/send")"
	wait $! || fail "recv: $(cat "$TMP/recv")"
}

carry()
{
	bring "$@"
	[ "$1" != rd ] || take_address "$2" "$3"
	call "$3" "$1" restore dir="/run/netssi/images/$1" criu=$CRIU >"$TMP/restore" || fail "restore: $(cat "$TMP/restore")"
}

keeper_on() { call "$2" "$1" hello | on "$3" ssi-run --keeper; }

# reconnect APP HOME TO: connect the stdio of APP, now on TO, to its supervisor on HOME.
reconnect()
{
	local app=$1 home=$2 to=$3
	port=$((port + 1))
	call "$home" "$app" moved node="$to" listen=$port >"$TMP/moved" &
	call "$to" "$app" stdio connect="10.77.0.$(number "$home"):$port" >"$TMP/stdio" || fail "stdio: $(cat "$TMP/stdio")"
	wait $! || fail "moved: $(cat "$TMP/moved")"
}

# Tell the supervisor of application $2 on node $1 that the home supervisor is gone, as netd would.
# Otherwise it waits for 30 s, unless it knows that the exit status has arrived and has exited already.
nobody_there() { call "$1" "$2" stdio >/dev/null 2>&1 || :; }
nothing_on() { prints_nothing left "$1"; }
left() { on "$1" sh -c 'ls -A /run/netssi/apps /run/netssi/images 2>/dev/null | grep -v :; ls -d /sys/fs/cgroup/ssi.slice/*.scope 2>/dev/null; :'; }

for n in n1 n2 n3; do
	on $n supervisor-call netd $n >"$TMP/netd.$n" 2>&1 &
	at_exit "kill $!"
	wait_for "the mock netd listens" 5 on $n test -S /run/netssi/netd.sock
done

step "a server with a connected client migrates from n1 to n2"
on n1 ip addr add $ADDR/24 dev eth0
on n1 ssi-run --name rd redis-server --save '' --protected-mode no </dev/null >"$TMP/rd" 2>&1 &
supervisor=$!
answers() { [ "$(on client timeout 1 redis-cli -h $ADDR ping)" = PONG ]; }
wait_for "an answer" 5 answers
mkfifo "$TMP/cmd"
on client redis-cli -h $ADDR <"$TMP/cmd" >"$TMP/counter" &
client=$!
exec 6>"$TMP/cmd"
counted() { [ "$(tail -n 1 "$TMP/counter")" = "$1" ]; }
count() { echo 'incr n' >&6; wait_for "the count $1" 10 counted "$1"; }
count 1
keeper_on rd n1 n2
assert_eq "$(state n2 rd)" waiting
carry rd n1 n2
assert_eq "$(state n1 rd)" frozen
assert_eq "$(state n2 rd)" restored
assert_eq "$(field sockets <"$TMP/dump")" 1 "connections"
now=$(($(date +%s%N) / 1000000))
echo "frozen until here: $((now - $(field frozen_at_ms <"$TMP/dump"))) ms, with all the shell's work"
call n1 rd discard
assert_eq "$(state n1 rd)" moved
assert_eq "$(on n1 pgrep -c redis || :)" 0 "copies on n1"
call n2 rd resume
count 2
reconnect rd n1 n2
left n2 | lacks -v -e '^$' -e 'rd$' -e ssi-rd.scope || fail "something is left on n2"

step "CRIU is started in advance and exits when it is not needed"
call n2 rd ready dir=/run/netssi/images/rd criu=$CRIU
on n2 pgrep -x criu >/dev/null || fail "CRIU does not wait"
call n2 rd thaw
no_criu() { ! on n2 pgrep -x criu >/dev/null; }
wait_for "CRIU exits" 5 no_criu
early=1

step "a migration is rolled back, and the connection continues on n2"
keeper_on rd n2 n3
carry rd n2 n3
call n3 rd discard
take_address n3 n2
wait_for "the application is cleaned up on n3" 5 nothing_on n3
call n2 rd thaw
assert_eq "$(state n2 rd)" running
count 3

step "killing the restore process is reported immediately"
keeper_on rd n2 n3
early='' bring rd n2 n3
# This fake CRIU reads the start of the request and then hangs.
on n3 sh -c 'ln -s "$(command -v sleep)" /run/criu-waits
	printf "%s\n" "#!/bin/sh" "head -c 1 <&3 >/dev/null" "exec /run/criu-waits 1000" >/run/criu; chmod +x /run/criu'
call n3 rd restore dir=/run/netssi/images/rd criu=/run/criu >"$TMP/restore" &
restore=$!
begun() { on n3 pgrep -x criu-waits >/dev/null; }
wait_for "the restore starts" 5 begun
# shellcheck disable=SC2016
on n3 sh -c 'kill -KILL $(ps -o ppid= -p $(pgrep -x criu-waits))'
wait_for "an answer" 5 test -s "$TMP/restore"
assert_fails 1 wait $restore
call n3 rd discard
wait_for "the application is cleaned up on n3" 5 nothing_on n3
call n2 rd thaw
assert_eq "$(state n2 rd)" running

step "a migration is rolled back after CRIU was killed"
call n2 rd dump dir=/run/netssi/images/rd criu=$CRIU
on n2 pkill -KILL -x criu
count_stopped() { [ "$(on n2 ps -o stat= -C redis-server | cut -c1)" = T ]; }
wait_for "the server stays stopped" 5 count_stopped
call n2 rd thaw
count 4

step "the application resumes after a checkpoint dump if the requester has disconnected"
call n2 rd dump dir=/run/netssi/images/rd criu=$CRIU save=true
running() { [ "$(state n2 rd)" = running ]; }
wait_for "the application runs" 5 running
assert_empty on n2 ls -A /run/netssi/images

step "a failed dump leaves the application running"
assert_fails 1 call n2 rd dump dir=/run/netssi/images/rd criu=/bin/false
assert_fails 1 call n2 rd dump dir=/run/netssi/images/rd criu=/no/criu
count 5

step "the server migrates to n3 and back to its home node n1"
keeper_on rd n2 n3
carry rd n2 n3
call n2 rd discard
wait_for "the application is cleaned up on n2" 5 nothing_on n2
call n3 rd resume
reconnect rd n1 n3
count 6
carry rd n3 n1
call n3 rd discard
call n1 rd resume
assert_eq "$(state n1 rd)" running
count 7
on n1 pkill -TERM -o -x ssi-run
wait $supervisor || fail "the server ended with $?"
grep -q 'ready to exit' "$TMP/rd"
exec 6>&-
wait $client || :

step "stdio, signals and exit status follow a migrated application"
mkfifo "$TMP/in"
# shellcheck disable=SC2016
on n1 ssi-run --name echo sh -c 'trap "echo caught" USR1; echo ready; while read -r line; do echo "got $line"; done; exit 5' <"$TMP/in" >"$TMP/out" 2>"$TMP/err" &
supervisor=$!
exec 7>"$TMP/in"
wait_for "the program" 5 grep -q ready "$TMP/out"
echo one >&7
wait_for "an answer" 5 grep -q 'got one' "$TMP/out"
keeper_on echo n1 n2
carry echo n1 n2
echo two >&7
call n1 echo discard
call n2 echo resume
echo three >&7
reconnect echo n1 n2
wait_for "an answer from n2" 5 grep -q 'got three' "$TMP/out"

step "a broken stdio connection between the supervisors is replaced"
on n2 socat TCP-LISTEN:8999,reuseaddr TCP:10.77.0.1:8998 2>/dev/null &
call n1 echo moved node=n2 listen=8998 >"$TMP/moved" &
moved=$!
listens() { on "$1" ss -ltnH "sport = :$2" | has .; }
wait_for "the supervisor waits for the stream" 5 listens n1 8998
wait_for "the relay listens" 5 listens n2 8999
call n2 echo stdio connect=10.77.0.2:8999 >/dev/null
wait $moved
call n1 echo watch >"$TMP/events" &
wait_for "a watcher" 5 grep -q hello "$TMP/events"
echo 4 >&7
wait_for "an answer through the relay" 5 grep -q 'got 4' "$TMP/out"
on n2 pkill -KILL -x socat
wait_for "the stdio-lost event" 5 grep -q stdio-lost "$TMP/events"
for i in 5 6; do echo $i >&7; done
reconnect echo n1 n2
wait_for "all answers" 5 grep -q 'got 6' "$TMP/out"
on n1 pkill -USR1 -o -x ssi-run
wait_for "the signal on n2" 5 grep -q caught "$TMP/out"
exec 7>&-
assert_fails 5 wait $supervisor
assert_eq "$(grep ^got "$TMP/out" | tr '\n' ' ')" "got one got two got three got 4 got 5 got 6 "
nobody_there n2 echo
wait_for "the application is cleaned up on n2" 5 nothing_on n2

step "bulk input and output are neither lost nor duplicated across migrations"
# The output is not read yet, so all buffers are full during the migrations.
mkfifo "$TMP/full"
exec 8<>"$TMP/full"
on n1 ssi-run --name pump cat < <(seq 200000) >"$TMP/full" &
supervisor=$!
# shellcheck disable=SC2016
stuck() { on n1 sh -c 'grep -q pipe_write "/proc/$(pgrep -o -x cat)/wchan"'; }
wait_for "the pipes are full" 5 stuck
keeper_on pump n1 n2
carry pump n1 n2
call n1 pump discard
call n2 pump resume
reconnect pump n1 n2
keeper_on pump n2 n3
carry pump n2 n3
call n2 pump discard
call n3 pump resume
reconnect pump n1 n3
carry pump n3 n1
call n3 pump discard
call n1 pump resume
exec 9<"$TMP/full" 8>&-
cat <&9 >"$TMP/seq"
exec 9<&-
wait $supervisor
cmp "$TMP/seq" <(seq 200000)

step "--data directories are migrated"
on n1 sh -c 'mkdir -p /var/tmp/d1 /var/tmp/d2/deep; echo n1 >/var/tmp/d2/deep/file; chown 7:8 /var/tmp/d2/deep/file'
on n2 sh -c 'mkdir -p /var/tmp/d1; echo before >/var/tmp/d1/old'
# shellcheck disable=SC2016
on n1 ssi-run --name data --data /var/tmp/d1 --data /var/tmp/d2 \
	sh -c 'exec 4>>/var/tmp/d1/log; while read -r line; do echo "$line" >&4; echo "got $line"; done' <"$TMP/in" >"$TMP/out" &
supervisor=$!
exec 7>"$TMP/in"
echo one >&7
wait_for "an answer" 5 grep -q 'got one' "$TMP/out"
keeper_on data n1 n2
carry data n1 n2
assert_eq "$(on n2 cat /var/tmp/d1/log)" one
call n2 data discard
put_back() { [ "$(on n2 ls /var/tmp)" = d1 ]; }
wait_for "nothing left on n2" 10 put_back
assert_eq "$(on n2 cat /var/tmp/d1/old)" before
call n1 data thaw
echo two >&7
wait_for "an answer" 5 grep -q 'got two' "$TMP/out"
keeper_on data n1 n2
carry data n1 n2
call n1 data discard
call n2 data resume
reconnect data n1 n2
echo three >&7
wait_for "an answer from n2" 5 grep -q 'got three' "$TMP/out"
assert_eq "$(on n2 cat /var/tmp/d1/log | tr '\n' ' ')" "one two three "
assert_eq "$(on n2 stat -c %u:%g /var/tmp/d2/deep/file)" 7:8
tidy() { [ "$(on n2 ls /var/tmp | tr '\n' ' ')" = "d1 d1.before d2 " ]; }
wait_for "nothing left but what n2 had itself" 5 tidy
assert_eq "$(on n2 ls /var/tmp/d1.before)" old
exec 7>&-
wait $supervisor || fail "the program exited with $?"
nobody_there n2 data

step "an ssi-init started in advance joins the program's namespaces, so that orphaned processes can migrate"
on n1 ssi-run --detach --name alone sleep 1000 >/dev/null
keeper_on alone n1 n2
early='' alone=1 carry alone n1 n2
# spaces FIELD: print the time and IPC namespaces of the process whose PID is in FIELD of the restore reply.
spaces() { on n2 readlink "/proc/$(field "$1" <"$TMP/restore")/ns/time" "/proc/$(field "$1" <"$TMP/restore")/ns/ipc"; }
joined() { [ "$(spaces pid)" = "$(spaces main)" ]; }
wait_for "the same namespaces" 5 joined
call n1 alone discard >/dev/null
call n2 alone resume >/dev/null
call n2 alone signal sig=9 >/dev/null

step "an application that cannot migrate is refused before it is frozen"
on n1 mkfifo /share/fifo
on n1 ssi-run --name held sh -c 'exec 5>/share/fifo; echo ready; sleep 1000' >"$TMP/out" &
supervisor=$!
on n1 sh -c 'cat /share/fifo >/dev/null' &
wait_for "the program" 5 grep -q ready "$TMP/out"
assert_fails 1 call n1 held dump dir=/run/netssi/images/held criu=$CRIU >"$TMP/dump"
grep -q 'held outside' "$TMP/dump" || fail "$(cat "$TMP/dump")"
assert_eq "$(state n1 held)" running
call n1 held signal sig=15
wait $supervisor || :

for n in n1 n2 n3; do
	wait_for "nothing to be left on $n" 5 nothing_on $n
done
