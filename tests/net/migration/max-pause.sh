#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a dry run estimates the freeze and names its largest part, and that --max-pause refuses a
# migration before the freeze. The benchmark checks the accuracy, which depends on the machine's load.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

ready() { on n1 netctl logs "$1" | has ready; }
# start APP PYTHON [OPTION...]
start()
{
	on n1 ssi-run --detach --name "$1" "${@:3}" python3 -c "import os, signal, socket, threading
$2
print('ready', flush=True)
signal.pause()"
	wait_for "$1 is ready" 60 ready "$1"
}
# largest APP PART: the dry run and the refusal both name this part. Stops the application.
largest()
{
	assert_eq "$(get n1 "migrate $1 n2 --dry-run" '.[0].dominant')" "$2"
	assert_fails 1 on n2 netctl migrate "$1" n2 --max-pause 1ms 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "freeze of [0-9]+ ms exceeds the limit of 1 ms; the largest part is $2.*raise --max-pause"
	assert_eq "$(get n1 apps "map(select(.app == \"$1\"))[0] | .node + .state")" n1running
	on n1 netctl signal "$1" KILL
}

step "the largest part is named"
start threads 'for i in range(300): threading.Thread(target=threading.Event().wait).start()'
largest threads processes
start sockets 'l = socket.create_server(("127.0.0.1", 0))
held = [(socket.create_connection(l.getsockname()), l.accept()) for i in range(450)]'
assert_eq "$(get n1 "migrate sockets n2 --dry-run" '.[0].estimated_parts | .connections > .files')" true
on n1 netctl signal sockets KILL
start files 'held = [os.open("/dev/null", os.O_RDONLY) for i in range(900)]'
largest files files
if [ "$(on n1 sh -c 'grep -c "^VmFlags:.* sd" /proc/self/smaps' || :)" = 0 ]; then # otherwise it is pre-copied
	on n1 netctl set memory criu
	start memory 'held = b"x" * 100_000_000'
	largest memory memory
	on n1 netctl set memory auto
fi

if full; then
	start many 'import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
l = socket.create_server(("127.0.0.1", 0))
held = [(socket.create_connection(l.getsockname()), l.accept()) for i in range(2000)]'
	largest many connections
fi

step "a dry run prints the estimate, and lists the limit as a blocker"
on n1 ssi-run --detach --name small sleep 1000
wait_get n1 apps 'map(select(.app == "small"))[0].state' running
assert_match "$(on n1 netctl migrate small n2 --dry-run)" \
	'estimated freeze: [1-9][0-9]* ms \(base [0-9]+, processes [0-9]+, memory [0-9]+, connections 0, files [0-9]+\)'
speed=$(on n1 cat /sys/class/net/eth0/speed)
assert_eq "$(get n1 "migrate small n2 --dry-run" '.[0].link_mbit')" $((speed > 0 ? speed : 0)) "the speed of the link"
assert_fails 1 on n1 netctl migrate small n2 --dry-run --max-pause 1ms -j >"$TMP/out"
assert_match "$(jq -r '.[0].refusals[0].reason' "$TMP/out")" 'exceeds the limit of 1 ms'

step "the limit needs a unit"
for bad in 200 0ms ms -1s 1,5s 99999999d; do
	assert_fails 2 on n1 netctl migrate small n2 --max-pause=$bad 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'with its unit, such as'
done

step "a migration within the limit proceeds"
assert_eq "$(get n1 "migrate small n2 --max-pause 1m" '.[0] | [.node, .estimated_ms > 0] | join(" ")')" "n2 true"
