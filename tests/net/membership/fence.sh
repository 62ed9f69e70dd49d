#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that a partitioned node fences itself, and that after it rejoins, no process or socket of its
# previous incarnation uses the VIP.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set suspend_ms 1000 # outage.sh tests the applications that continue

dead() { same_value n1 nodes '.[] | select(.node == "n2").state' dead; }
vip_sockets() { on n2 ss -Htan "src $VIP" | wc -l; }
silent() { on n2 netctl explain 10.77.0.250 $VIP:6379 2>/dev/null | has LEASE_EXPIRED; }

redis n2
wait_for "an answer" 5 answers
count_begin -w -i 10
assert [ "$(vip_sockets)" -gt 0 ]

step "n2 is partitioned from the other nodes but not from the client, and must not answer"
for n in n1 n3; do
	cluster cut n2 $n
done
wait_for "n2 holds no lease" 10 silent
wait_for "n2 is declared dead" 10 dead
wait_for "the node's claim is removed" 5 no_owner n1
wait_for "a refusal" 10 refused 6379

step "n3 takes over the application name and the port"
redis n3
wait_for "an answer of n3" 5 answers
assert_eq "$(on client redis-cli -h $VIP config set maxclients 777)" OK
wait_for "the client makes progress with n3" 20 sh -c "[ \"\$(tail -n 1 '$TMP/count' | cut -d, -f1)\" -ge 1 ]"

step "n2 rejoins: its old server and sockets are gone, and the new owner is unaffected"
for n in n1 n3; do
	cluster heal n2 $n
done
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
wait_get n2 "ports :6379" '.[0].node' n3
wait_get n2 apps '[.[] | select(.node == "n2")] | length' 0
wait_get n2 status '.[0].state' up # The other nodes see the new incarnation before n2 does.
assert_eq "$(vip_sockets)" 0 "sockets of the address on n2"
assert_eq "$(on client redis-cli -h $VIP config get maxclients | tail -n 1)" 777 "the server that answers"
on client pkill -TERM -x count-client
wait || :
tail -n 1 "$TMP/count"
assert_match "$(tail -n 1 "$TMP/count")" ' wrong=0 '

step "n2 can run applications again"
on n2 ssi-run --detach --name again nc -lk 0.0.0.0 7003
wait_get n1 "ports :7003" '.[0].node' n2
wait_for "the new server on n2 answers" 5 on client timeout 3 nc -z -w 2 $VIP 7003

full || exit 0
step "after another partition, the application is killed even though its supervisor hangs"
on n2 pkill -STOP -x ssi-run
on n1 netctl set suspend_ms 0
for n in n1 n3; do
	cluster cut n2 $n
done
wait_for "n2 is declared dead" 10 dead
for n in n1 n3; do
	cluster heal n2 $n
done
has_ended() { ! on n2 pgrep -x nc >/dev/null; }
wait_for "the application exits" 20 has_ended
on n2 pkill -KILL -x ssi-run
