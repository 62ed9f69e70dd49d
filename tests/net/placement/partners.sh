#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a drain and its return keep connected applications together, that the dry run predicts the drain, and that
# a drain, a rolling reboot and `leave` fail while a local connection needs the node.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

start() { on n1 ssi-run --detach --name "$1" "${@:2}"; }
client() { start "$1" "${@:3}" socat "$2" exec:'sleep 1d',nofork; } # NAME ADDRESS [OPTION...]
has_socket() { on n1 ss -Hatx state "$1" | has -F "$2"; }
await_socket() { wait_for "$2 is $1" 10 has_socket "$@"; }
moves() { jq -r '[.[0].moved[] | "\(.app)>\(.node)"] | join(" ")' "$1"; }
stop_all()
{
	local app
	for app in $(get n1 apps '.[].app'); do on n1 netctl signal "$app" KILL; done
	wait_get n1 apps length 0
	on n1 netctl resume n1
}
serve_outside() # PATH
{
	on n1 setsid -f socat "unix-listen:$1" pipe </dev/null &>/dev/null
	await_socket listening "$1"
}

step "partners migrate one after the other to the node that admits both, as forecast"
start a-server socat tcp-listen:5000 pipe
start b-server socat unix-listen:/run/b.sock,unlink-close=0 pipe
await_socket listening :5000
await_socket listening /run/b.sock
client c-client tcp:127.0.0.1:5000 --nodes n1,n3
client d-client unix:/run/b.sock --nodes n1,n2
await_socket established :5000
await_socket established /run/b.sock
on n2 netctl drain n1 --dry-run -j >"$TMP/forecast"
on n2 netctl drain n1 -j >"$TMP/drain" || :
assert_eq "$(moves "$TMP/forecast")" "$(moves "$TMP/drain")" "the forecast"
assert_match "$(moves "$TMP/drain")" 'a-server>n3 c-client>n3|c-client>n3 a-server>n3'
assert_match "$(moves "$TMP/drain")" 'b-server>n2 d-client>n2|d-client>n2 b-server>n2'
on n2 netctl resume n1 --return -j >"$TMP/return"
assert_eq "$(moves "$TMP/return")" 'a-server>n1 c-client>n1 b-server>n1 d-client>n1'
stop_all

step "unconnected applications are spread, also in the forecast, unless one may be the server of the others"
for app in one two; do start $app sleep 1d; done
targets() { get n1 'drain n1 --dry-run' '[.[0].moved[].node] | unique | length'; }
assert_eq "$(targets)" 2
start server socat unix-listen:/run/c.sock,fork pipe
await_socket listening /run/c.sock
assert_eq "$(targets)" 1
stop_all

step "a connection to a per-node service does not count, nor does the job server of make"
on n1 mkdir -p /run/chrony
serve_outside /run/chrony/test
client lookup unix:/run/chrony/test
on n1 setsid -f socat tcp-listen:2525,bind=127.0.0.1 pipe </dev/null &>/dev/null
await_socket listening :2525
client mailer tcp:127.0.0.1:2525 --per-node 2525
start waiter sh -c 'mkfifo /tmp/GMfifo2; exec sleep 1d 3<>/tmp/GMfifo2'
wait_for "the job server" 10 on n1 test -p /tmp/GMfifo2
await_socket established /run/chrony/test
await_socket established :2525
on n2 netctl drain n1 --dry-run
on n2 netctl drain n1
stop_all

step "a connection to an outside program needs the node, but a named pipe between applications does not"
serve_outside /run/outside.sock
client web unix:/run/outside.sock
on n1 mkfifo /run/lines
start reader sh -c 'exec sleep 1d 3</run/lines'
start writer sh -c 'exec sleep 1d 3>/run/lines'
await_socket established /run/outside.sock
for option in --dry-run ''; do
	# shellcheck disable=SC2086
	assert_fails 1 on n2 netctl drain n1 $option >"$TMP/out"
	assert_match "$(cat "$TMP/out")" 'web on n. is connected to socat on n1 \(/run/outside.sock\); close'
	lacks /run/lines <"$TMP/out"
done
assert_eq "$(get n2 apps 'map(select(.node == "n1")) | length')" 0 "the applications on n1"
assert_command 1 'still needed: .*--accept connections' n1 netctl leave
on n2 netctl drain n1 --shutdown

step "only a rolling operation that reboots stops"
on n2 netctl exec n1 --rolling -- true
boot=$(get n2 nodes '.[0].incarnation')
assert_command 1 'web on n. is connected to socat on n1' n2 netctl exec n1 --rolling --reboot -- true
assert_eq "$(get n2 nodes '.[0].incarnation')" "$boot"

step "the remedies work"
assert_eq "$(get n2 'drain n1 --accept connections' '.[0].hanging | any(.app == "web")')" true
on n1 pkill -f '^socat unix-listen:/run/outside.sock'
on n2 netctl drain n1
