#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A planned restart of netd during a migration's freeze loses no datagram. A restarted netd also discards the copy
# from an aborted migration while the application is migrating between two other nodes.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
tmpdir
for node in n2 n3; do
	gate_criu $node
	on $node touch /run/shut
done
cluster_vip
on n1 netctl set lease_ms 60000
on n1 ssi-run --detach --name echo count-udp -l $VIP 7002
wait_get n1 "ports :7002/udp" '.[0].state' owned

begin_migration()
{
	on n1 netctl migrate echo "$1" &
	migration=$!
	wait_get n1 moves '.[0] | "\(.to) \(.step)"' "$1 image-complete" 20
}

step "netd on the source stops during the freeze"
on client count-udp -i 100 $VIP 7002 >"$TMP/count" &
client=$!
wait_for "the client gets replies" 5 counting
begin_migration n3
cluster netd n1 stop &
stop=$!
is_waiting() { cluster log n1 | has 'waiting until a migration has released its packets'; }
wait_for "netd on n1 waits" 5 is_waiting
on n2 netctl cancel echo
wait $stop
wait $migration || :
on client pkill -TERM -x count-udp
wait $client || fail "datagrams were lost: $(tail -n 1 "$TMP/count")"
restart_netd n1
wait_get n1 moves length 0

step "netd on an earlier target starts during the next migration"
begin_migration n3
cluster netd n3 kill
wait $migration && fail "the migration succeeded without netd on its target"
wait_get n1 moves length 0
begin_migration n2
assert on n3 pgrep -x ssi-run
cluster netd n3 start
is_clean() { ! on n3 pgrep -x ssi-run >/dev/null; }
wait_for "n3 has discarded its copy" 10 is_clean
on n2 rm /run/shut
wait $migration
