#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Kills the target's restore worker, which builds the sockets of the fast path, at each of its steps: before
# each message to or from CRIU and the supervisor, while it connects and activates the sockets, and when it takes
# the resume token. The server must then run on exactly one node, with all of its 1,000 connections.
. "${TEST_TOP:?}/tests/net/lib.sh"
N=1000
cluster_up 2
tmpdir
gate_criu n1 "$IN_MIGRATION"
gate_criu n2 "$IN_MIGRATION"
cluster_vip 2
on n1 netctl set lease_ms 60000
redis n1
wait_for "an answer" 30 answers
# A short keepalive time prevents the pre-copy, which socket-fence.sh covers.
cli CONFIG SET tcp-keepalive 29
# The fast path leaves the highest fd to CRIU, so both kinds of socket are covered.
count_begin -i 50
cp "$TEST_O/bin/crowd" "$NETDIR/share/"
coproc MANY { on client /share/crowd $VIP 6379 $N 1 redis 2>&1; }
crowd_says() { local line=; read -r -t 130 line <&"${MANY[0]}" || :; assert_match "$line" "$1"; }
crowd_says ready

find_builder()
{
	kill -0 "$move" 2>/dev/null || fail "the migration ended early: $(cat "$TMP/move")"
	# shellcheck disable=SC2016
	builder=$(on "$to" sh -c 'for p in $(pgrep ^ssi-); do [ $(stat -c %s /proc/$p/fd 2>/dev/null || echo 0) -lt $0 ] || echo $p; done' $((N / 2)))
	[ -n "$builder" ] && on "$to" pgrep -f 'criu.* swrk' >/dev/null
}
settled()
{
	local node
	for node in n1 n2; do
		same_value $node moves length 0 && same_value $node apps '.[0].state' running || return 1
		prints_nothing on $node sh -c 'ls /run/netssi/images; pgrep -f "[c]riu.* swrk"; :' || return 1
	done
	[ "$(on "$expected" pgrep -c -x redis-server)" = 1 ] && ! on "$other" pgrep -x redis-server >/dev/null
}

# kill_at CALL NUMBER [STRACE-OPTION]: migrate, and kill the builder before that call. Sets `killed`.
at=n1 outcomes=
kill_at()
{
	local to builder move tracer expected other
	to=$([ $at = n1 ] && echo n2 || echo n1)
	on "$to" touch /run/shut
	on n1 netctl migrate redis-server "$to" >"$TMP/move" 2>&1 &
	move=$!
	wait_for "the builder has its sockets" 60 find_builder
	: >"$TMP/trace"
	on "$to" strace "${@:3}" -p "$builder" -e trace="$1" -e inject="$1:signal=KILL:when=$2" 2>"$TMP/trace" &
	tracer=$!
	wait_for "strace attaches" 30 grep -q attached "$TMP/trace"
	on "$to" rm /run/shut
	if wait $move; then expected=$to other=$at; else expected=$at other=$to; fi
	wait $tracer || :
	killed=$(grep -c 'killed by SIGKILL' "$TMP/trace" || :)
	echo "$1 $2: $(tail -n 1 "$TMP/move")"
	wait_for "one copy, on $expected" 60 settled
	echo >&"${MANY[1]}"
	crowd_says '^[0-9]'
	[ "$killed" = 0 ] || outcomes+=$([ "$expected" = $at ] && echo ' returned' || echo ' completed')
	at=$expected
}

step "half of the sockets are active"
kill_at close $((N / 2))
assert_eq "$outcomes" ' returned'
step "some sockets are connected"
kill_at connect $((N / 10)) -f
assert_eq "$outcomes" ' returned returned'
for call in unlink sendmsg sendto recvfrom; do
	step "before each $call"
	killed=1
	for ((i = 1; killed; i++)); do
		kill_at $call $i
	done
	[ $i -gt 2 ] || fail "the builder never calls $call"
done
assert_match "$outcomes" completed
count_end
