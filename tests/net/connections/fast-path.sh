#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 900
# Verifies the fast path for many TCP connections: IPv4, IPv6 and IPv4-mapped, with options, duplicated fds and
# epoll entries, with data queued in both directions, shared with a child, and opening and closing meanwhile.
# Also covers aborted migrations, checkpoints, a connection in an SCM_RIGHTS message, and a target on which the
# hooks in CRIU do not work.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/harness/criu.sh"
cluster_up 2
tmpdir
alterable_criu n2
cluster_vip 2
on n1 netctl set lease_ms 60000
VIP6=fd77::100
on n1 netctl vip add $VIP6/64
wait_get n2 vips length 2
: "${N:=$(full && echo 1000 || echo 60)}"
# The server has a second fd for a fifth of the connections. CRIU migrates ten of them and the highest fd.
FAST=$(((N - 10) * 6 / 5 - 2))

for program in server client; do
	on "$([ $program = server ] && echo n1 || echo client)" sh -c "cat >/share/crowd_$program.py" <"$TEST_TOP/tests/net/support/clients/crowd_$program.py"
done
on n1 ssi-run --detach --name crowd python3 /share/crowd_server.py
wait_get n2 "ports :7001" length 1 60
talk_to crowd 7001
mkfifo "$TMP/to" "$TMP/from"
on client python3 /share/crowd_client.py $VIP $VIP6 $N <"$TMP/to" >"$TMP/from" 2>&1 &
exec {to}>"$TMP/to" {from}<"$TMP/from"

client_replies()
{
	local line=
	read -r -t 200 line <&"$from" || :
	[ "$line" = ok ] || fail "the client failed at '$1': $line $(timeout 2 cat <&"$from") $(on n1 netctl logs crowd)"
}
clients() { local word; for word; do echo "$word" >&"$to"; client_replies "$word"; done; }
at() { get n1 apps '.[0].node'; }
other() { [ "$(at)" = n1 ] && echo n2 || echo n1; }
# migrate MINIMUM: migrate to the other node, and require that many sockets on the fast path.
migrate()
{
	local from_node
	from_node=$(at)
	on n1 netctl migrate crowd "$(other)" -j >"$TMP/result" || fail "$(cat "$TMP/result"; on "$from_node" cat /run/netssi/log/crowd.log)"
	jq -c '.[0] | {sockets, fast_sockets, connections_by, frozen_ms, held_dropped}' "$TMP/result"
	[ "$(jq '.[0].fast_sockets' "$TMP/result")" -ge "$1" ] || fail "fewer than $1 sockets took the fast path"
	assert_eq "$(jq -r '.[0].connections_by' "$TMP/result")" "${BY:-criu}"
	assert_eq "$(jq '.[0].held_dropped' "$TMP/result")" 0 "packets that the hold queue lost"
}
unchanged()
{
	clients send receive
	ask describe >"$TMP/now"
	diff "$TMP/before" "$TMP/now" >"$TMP/diff" || fail "fds, options or epoll entries changed: $(grep -m 1 "^<" "$TMP/diff"; grep -m 1 "^>" "$TMP/diff")"
}
fastpath_check() { { on "$1" netctl check --no-bpf -j || :; } | jq -r '.. | objects | select(any(.[]; . == "fastpath")) | [.[]] | join(" ")'; }
client_replies start
ask describe >"$TMP/before"

step "a target on which the hooks do not work gets the connections from CRIU"
alter_criu n2 fdopendir
assert_match "$(fastpath_check n2)" warn
if [ "$N" -ge 1000 ]; then # the first estimate assumes the fast path, so only the second one exceeds this limit
	assert_fails 1 on n1 netctl migrate crowd n2 --max-pause "$(get n1 "migrate crowd n2 --dry-run" '.[0].estimated_ms * 1.5 | ceil')ms" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'refused by --max-pause: .*the largest part is connections'
fi
migrate 0
assert_eq "$(jq '.[0].fast_sockets' "$TMP/result")" 0
unchanged
alter_criu n2
assert_match "$(fastpath_check n2)" 'works with this CRIU'

step "idle connections keep their fds, options and epoll entries"
migrate $FAST
unchanged

step "a hook that stops working on the target aborts the migration, and the next one succeeds"
alter_criu n2 umask
assert_fails 1 on n1 netctl migrate crowd n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'hook in umask'
alter_criu n2
wait_get n1 moves length 0 30
unchanged

step "a changed CRIU executable is tested again"
alter_criu n2 fdopendir
on n2 touch /etc/netssi/criu
migrate 0
assert_eq "$(jq '.[0].fast_sockets' "$TMP/result")" 0
alter_criu n2

step "unread and unacknowledged data"
# queued COLUMN: succeed if all connections have data in their receive (1) or send (2) queue.
queued() { [ "$(on "$(at)" ss -Htn state established '( sport = :7002 or sport = :7003 )' | awk -v c="$1" '$c > 0' | wc -l)" = $N ]; }
fill_queues()
{
	ask pause >/dev/null
	clients send
	wait_for "unread data" 30 queued 1
	on client nft 'table inet crowd { chain in { type filter hook input priority 0; tcp sport { 7002, 7003 } drop; }; }'
	ask push >/dev/null
	wait_for "unacknowledged data" 30 queued 2
}
drain_queues()
{
	on client nft delete table inet crowd
	ask read >/dev/null
	clients pushed receive
	unchanged
}
fill_queues
migrate $FAST
drain_queues

full || exit 0
step "a connection is held only by an unread message"
clients mail
BY=criu migrate $FAST
ask fetch >/dev/null
clients fetched

step "connections open and close during the migration"
clients churn
migrate $FAST
migrate $FAST
clients calm
unchanged

step "a child shares the sockets and the epoll set"
ask fork >/dev/null
migrate $((2 * FAST))
unchanged
ask child >/dev/null
clients send receive
ask reap >/dev/null

step "a drain uses the fast path, and obeys --max-pause"
node=$(at)
assert_fails 1 on n1 netctl drain "$node" --max-pause 1ms >"$TMP/out"
assert_match "$(cat "$TMP/out")" 'crowd stays: .*exceeds the limit of 1 ms'
assert [ "$(get n1 "drain $node" '.[0].moved[0].fast_sockets')" -ge $FAST ]
on n1 netctl resume "$node"
unchanged

step "a checkpoint keeps the connections"
on n1 rm -rf /share/kept # guests keep their share
on n1 netctl checkpoint crowd /share/kept --keep-connections 5m
wait_get n1 apps length 0 30
on n1 sh -c 'find /share/kept -name fastpath.img' | has fastpath.img
on n2 netctl restore /share/kept | has 'with its saved connections'
unchanged

step "a second restore of the checkpoint has closed sockets at the same fds"
on n1 netctl signal crowd KILL
wait_get n1 apps length 0 30
on n1 netctl restore /share/kept | has 'without its connections'
# The server closes each socket when epoll reports it.
all_closed() { [ "$(echo count | on client timeout 10 socat - tcp:$VIP:7001 | head -n 1)" = 0 ]; }
wait_for "the server closes all of its sockets" 10 all_closed
