#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# runs in: check, check-full
# New clients of a restarting service wait instead of being refused.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
VIP6=fd77::100 RATE=100
[[ $CLUSTER != */vm/cluster ]] || RATE=10 # in emulation, a restart is so slow that 1,024 fds would not hold the waiting clients
on n1 netctl vip add $VIP6/64

# The server does not listen while /run/shut exists on its node.
add()
{
	on n1 netctl service add db "$@" -- sh -c \
		'while [ -e /run/shut ]; do sleep 0.05; done; exec redis-server --protected-mode no --save ""'
	wait_for "db answers" 20 answers
}
waits() { { on "$1" nc -v -n -z -w 1 "$2" 6379 2>&1 || :; } | has 'timed out'; }
crash() { on n1 netctl signal "${1:-db}" KILL; }
is_new() { answers && [ "$(cli GET old)" = "" ]; }
replace() { cli SET old 1; "$@"; wait_for "a new server answers" 30 is_new; }

# refuses_nobody COMMAND...
refuses_nobody()
{
	local line results
	coproc LOOP { on client env RATE=$RATE python3 -c "$(<"$TEST_TOP/tests/net/support/clients/connect_loop.py")" 6379 $VIP $VIP6; }
	exec {results}<&"${LOOP[0]}"
	read -r -t 60 line <&$results
	"$@"
	echo >&"${LOOP[1]}"
	read -r -t 90 line <&$results
	echo "$line"
	assert_eq "$(jq -c '[.refused, .failed]' <<<"$line")" '[0,0]'
}

gated_crash()
{
	local from pids=()
	on n1 touch /run/shut
	crash
	wait_for "the claim ends" 10 no_owner n1
	for from in n1 n2 n3; do
		waits $from $VIP & pids+=($!)
		waits $from $VIP6 & pids+=($!)
	done
	for from in "${pids[@]}"; do wait "$from"; done
	on n1 rm /run/shut
}

restart_and_crash()
{
	replace on n2 netctl service restart db
	replace gated_crash
}

step "a restart and a crash refuse no client, whether outside or on a node"
add --nodes n1
refuses_nobody restart_and_crash

step "the connections of the old server are reset"
on n1 touch /run/shut
on client python3 -c '
import select, socket, sys
s = socket.create_connection((sys.argv[1], 6379), 20)
s.send(b"SHUTDOWN\r\n")
assert not s.recv(1)
s.send(b"PING\r\n")
reset = select.poll()
reset.register(s, select.POLLERR)
assert reset.poll(20000)' $VIP

step "a stopped service refuses"
on n1 netctl service stop db
refused 6379
on n1 rm /run/shut
full || { on n1 netctl service del db && exit; }

step "a new definition on another node refuses no client"
on n1 netctl service start db
wait_for "db answers" 20 answers
refuses_nobody replace add --nodes n2 --env NEW=1

step "a port that the running server gives up is refused, even if a connection remains"
session
in_session CONFIG SET port 6380
refused 6379
in_session CONFIG SET port 6379
refused 6380
kill "$SESSION_PID"
wait "${SESSION_PID-}" 2>/dev/null || :

step "the only backend of a port refuses no client"
on n1 netctl service del db
add --share --nodes n1
refuses_nobody replace on n1 netctl service restart db
refuses_nobody replace crash db@n1

step "a restarted netd protects the port again, for a limited time"
for node in n1 n2 n3; do restart_netd $node; done
on n1 touch /run/shut
crash db@n1
wait_for "the claim ends" 10 no_owner n1
waits client $VIP
wait_for "the port is refused" 60 refused 6379
