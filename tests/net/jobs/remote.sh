#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test ssi-run --node with the other options, with migrations, and when the start fails.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 10000
tmpdir
app_is() { wait_get n1 apps ".[] | select(.app == \"$1\") | \"\\(.state) \\(.node) \\(.origin)\"" "$2"; }

step "stdio, attributes and exit status"
assert_eq "$(on n1 sh -c 'head -c 3000000 /dev/zero | ssi-run --node n2 cat | wc -c')" 3000000
assert_eq "$(on n1 ssi-run --node n1 hostname)" n1
assert_eq "$(on n1 ssi-run --node n2 readlink /proc/self/fd/0 </dev/null)" /dev/null
assert_eq "$(on n1 sh -c 'umask 027; ulimit -n 345; ssi-run --node n2 sh -c "umask; ulimit -n"' | xargs)" "0027 345"
assert_eq "$(on n1 ssi-run --node n2 --user nobody id -un)" nobody
assert_eq "$(on n1 ssi-run --node n2 printf %s $'a\xff\nb' '' -- | od -An -tx1 | xargs)" "61 ff 0a 62 2d 2d"
assert_eq "$(on n1 sh -c 'ssi-run --node n3 --name words sh -c "echo \$#" - $(seq 100000)')" 100000
on n1 ssi-run --node n2 env | lacks NOTIFY_SOCKET || fail "the job has a notification socket"
assert_fails 137 on n1 ssi-run --node n2 --name killed sh -c 'kill -KILL $$'

step "the name is free again at once"
on n1 sh -ec 'for i in $(seq 20); do ssi-run --node n$((i % 2 + 2)) true; ssi-run --node n2 true; done'

step "failed starts"
fails 127 "cannot run 'no-such'" on n1 ssi-run --node n2 no-such
on n1 mkdir /only-here
fails 125 'n2: cannot change to the directory /only-here' on n1 env -C /only-here ssi-run --node n2 true
fails 125 'n2: .*--data /only-here' on n1 ssi-run --node n2 --data /only-here true
fails 125 'requires --detach' on n1 ssi-run --node n2 --share true
fails 125 'name the node' on n1 ssi-run --node auto --data /only-here true
fails 3 'exited immediately' on n1 ssi-run --node n2 --detach --name short sh -c 'exit 3'

step "stdio and signals follow migrations, also to the caller's node, and a restart of netd"
on n2 mkdir /srv/kept
mkfifo "$TMP/in"
on n1 ssi-run --node n2 --data /srv/kept --name echo sh -c \
	'trap "echo caught" USR1; trap "exit 5" TERM; while :; do read -r line && echo "got $line" && echo $line >>/srv/kept/lines; done' \
	<"$TMP/in" >"$TMP/out" &
supervisor=$!
exec 7>"$TMP/in"
answers_line() { echo "$1" >&7 && wait_for "the answer to $1" 10 grep -qx "got $1" "$TMP/out"; }
answers_line first
app_is echo "running n2 n1"
fails 124 'already running on n2' on n3 ssi-run --node n3 --name echo true
for node in n1 n2 auto; do
	fails 124 'this name' on n1 ssi-run --node $node --name echo true
done
fails 124 'this name' on n3 ssi-run --node n2 --name echo true
on n1 pkill -USR1 -o -f 'ssi-run --node n2'
wait_for "the signal" 5 grep -q caught "$TMP/out"
cluster netd n2 stop
cluster netd n2 start
answers_line restarted
wait_get n1 vips '.[0].nodes[] | select(.node == "n2") | .state' up
for node in n1 n3; do
	on n2 netctl migrate echo $node
	answers_line $node
done
on n1 pkill -TERM -o -f 'ssi-run --node n2'
assert_fails 5 wait $supervisor
exec 7>&-
assert_eq "$(on n3 head -n 3 /srv/kept/lines | xargs)" "first restarted n1"

step "sd_notify messages reach the caller's service manager"
on n1 socat -u unix-recv:/run/manager open:/run/notified,creat &
wait_for "the manager's socket" 5 on n1 test -S /run/manager
on n1 env NOTIFY_SOCKET=/run/manager ssi-run --node n2 --name notify sh -c \
	'echo READY=1 | socat -u - "unix-sendto:$NOTIFY_SOCKET"; until [ -e /share/notified ]; do sleep 0.1; done' &
wait_for "the message" 5 on n1 grep -q READY=1 /run/notified
touch "$NETDIR/share/notified"
wait $!
on n1 pkill socat

step "a detached server leaves nothing on the caller's node"
assert_eq "$(redis n1 --node n3)" "redis-server /run/netssi/log/redis-server.log"
app_is redis-server "running n3 n1"
for node in n2 n3; do
	on n1 netctl migrate redis-server $node
	app_is redis-server "running $node n1"
done
wait_for "an answer" 5 answers
assert_fails 1 on n1 pgrep -x ssi-run
assert_match "$(on n1 ssi-run --node n2 --detach --share sleep 1000)" '^sleep@n2 '
on n1 netctl signal sleep@n2 KILL
on n1 netctl signal redis-server KILL
wait_get n1 apps length 0

step "a drained node starts programs elsewhere, and accepts none"
on n1 netctl drain n1
assert_eq "$(on n1 ssi-run --node n2 hostname)" n2
assert_match "$(on n1 ssi-run --node auto hostname)" '^n[23]$'
fails 125 'n1: error: true: this node is drained' on n2 ssi-run --node n1 true
