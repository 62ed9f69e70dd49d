#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies checkpoint --keep-connections. Kept connections continue after a restore on another node, even
# after a failed attempt, and are reset when their time limit expires. Without the option, no connections
# are kept.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
cluster_vip 3
tmpdir

D=/var/tmp/kept
kept() { get n1 flows '[.[] | select(.node == "" and .app == "redis-server" and .until)] | length'; }
kept_are() { [ "$(kept)" = "$1" ]; }
no_app() { [ "$(get n1 apps length)" = 0 ]; }
copy_to() { on "$1" sh -c "rm -rf $D"; on n1 tar -C /var/tmp -c kept | on "$1" tar -C /var/tmp -xp; }
# Count the established connections on the client's side.
client_has() { [ "$(on client ss -Htn state established dst $VIP | wc -l)" = "$1" ]; }

redis n1
wait_for "an answer" 5 answers

step "checkpoint and restore on another node while clients are active"
count_begin -i 5 -c 5
on n1 netctl checkpoint redis-server $D --keep-connections 5m | tee "$TMP/out"
has '5 connections are kept until' <"$TMP/out"
wait_for "the process exits" 5 no_app
kept_are 5 || fail "kept: $(on n1 netctl flows)"
assert_eq "$(get n2 'ports :6379' length)" 0 "ports"
assert refused 6379
copy_to n2
on n2 netctl restore $D | has 'with its saved connections'
wait_for "no connections are kept" 5 kept_are 0
sees() { tail -n 1 "$TMP/count" | has "^[0-9]"; wc -l <"$TMP/count"; }
before=$(sees)
check_progress() { [ "$(sees)" -gt $((before + 100)) ]; }
wait_for "the clients make progress" 20 check_progress
client_has 5 || fail "connections: $(on client ss -tn)"

step "a failed restore keeps the connections for another attempt"
on n2 netctl checkpoint redis-server $D --keep-connections 5m -j | jq -e '.[0] | .connections == 5 and .kept_until and (.running | not)'
wait_for "the process exits" 5 no_app
on n2 tar -C /var/tmp -c kept | on n3 tar -C /var/tmp -xp
on n3 sh -c "image=\$(ls $D/2/pages-*.img | head -n 1) && cp -a \$image /var/tmp/whole && printf X | dd of=\$image bs=1 seek=5000 conv=notrunc 2>/dev/null"
assert_fails 1 on n3 netctl restore $D
kept_are 5 || fail "kept: $(on n1 netctl flows)"
step "... even if the node that wrote the checkpoint has failed"
cluster kill n2
wait_get n1 nodes '.[] | select(.node == "n2") | .state' dead 20
kept_are 5 || fail "kept: $(on n1 netctl flows)"
on n3 sh -c "cat /var/tmp/whole >\$(ls $D/2/pages-*.img | head -n 1)"
on n3 netctl restore $D | has 'with its saved connections'
before=$(sees)
wait_for "the clients make progress" 20 check_progress
count_end

step "when the time limit expires, the connections are reset and their state is removed"
count_begin -i 5
on n3 netctl checkpoint redis-server $D --keep-connections 2s | has '1 connection is kept until'
wait_for "the process exits" 5 no_app
wait_for "the time limit expires" 10 kept_are 0
on n3 netctl restore $D | has 'without its connections: they had expired'
wait_for "an answer" 5 answers
rc=0
wait $COUNTER || rc=$?
[ $rc = 1 ] || fail "the client ended with $rc: $(tail -n 1 "$TMP/count")"
tail -n 1 "$TMP/count" | tee "$TMP/out"
has 'resets=1 .*silent=0' <"$TMP/out"
assert_eq "$(cli client list | wc -l)" 1 "connections"
assert_eq "$(get n1 flows length)" 0 "flows"

step "without --keep-connections, connections are closed immediately"
on client sh -c 'sleep 1000 | nc -w 1000 '$VIP' 6379 >/dev/null' &
nc=$!
at_exit "kill $nc 2>/dev/null || :"
two() { [ "$(cli client list | wc -l)" = 2 ]; }
wait_for "its connection" 5 two
on n3 netctl checkpoint redis-server $D | has 'was stopped$'
wait_for "the process exits" 5 no_app
assert_eq "$(kept)" 0 "connections that are kept"

step "netd is killed during the checkpoint: clients continue, and no port stays held"
cluster start n2
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
on n3 netctl restore $D | has 'restored redis-server on n3'
wait_for "an answer" 5 answers
count_begin -i 5 -c 2
on n3 sh -c 'netctl checkpoint redis-server $0 --keep-connections 5m' $D >/dev/null 2>&1 &
held() { [ "$(get n1 'ports :6379' '.[0].state' 2>/dev/null)" != owned ]; }
wait_for "the port is held" 5 held
cluster netd n3 kill
gate_criu n3
wait_get n3 nodes '[.[] | select(.state == "up")] | length' 3 20
owned_or_kept() { kept_are 2 || same_value n1 'ports :6379' '.[0].state' owned; }
wait_for "the port is owned or the connections are kept" 20 owned_or_kept
kept_are 0 || { wait_for "the process exits" 10 no_app; on n3 netctl restore $D | has "with its saved connections"; }
before=$(sees)
wait_for "the clients make progress" 20 check_progress
count_end

step "without a quorum the checkpoint fails, and the clients continue once the quorum returns"
wait_get n3 apps '.[0].state' running
on client sh -c 'sleep 1000 | nc -w 1000 '$VIP' 6379 >/dev/null' &
at_exit "kill $! 2>/dev/null || :"
wait_for "its connection" 5 two
on n3 sh -c 'rm -f /run/at-gate; : >/run/shut'
on n3 netctl checkpoint redis-server $D --keep-connections 5m >"$TMP/out" 2>&1 &
asked=$!
wait_for "CRIU" 20 on n3 test -e /run/at-gate
wait_get n1 'ports :6379' '.[0].state == "owned"' false
for n in n1 n2; do cluster netd $n kill; done
on n3 rm /run/shut
! wait $asked || fail "the command succeeded unexpectedly: $(cat "$TMP/out")"
assert_match "$(cat "$TMP/out")" 'cannot keep the connections'
for n in n1 n2; do cluster netd $n start; done
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
wait_get n1 vips 'all(.state == "up")' true 20
wait_get n1 'ports :6379' '.[0].state' owned 20
wait_for "no connections are kept" 10 kept_are 0
wait_for "its client" 20 two

step "a restore that is waiting for its ports fails if they stay in use, or when the node is drained"
on n3 netctl checkpoint redis-server $D --keep-connections 5m >/dev/null
wait_for "the process exits" 5 no_app
on n1 ssi-run --detach --name other nc -lk 6379
wait_get n3 'ports :6379' '.[0].app' other
assert_command 1 'ports are in use.*--accept connections' n3 netctl restore $D
restarts() { cluster log n3 | grep -c ': restart, by ' || :; }
before=$(restarts)
on n3 netctl restore $D --accept connections >"$TMP/out" 2>&1 &
asked=$!
asks() { [ "$(restarts)" -gt "$before" ]; }
wait_for "the restart" 5 asks
on n1 netctl drain n3 >/dev/null
! wait $asked || fail "the command succeeded unexpectedly: $(cat "$TMP/out")"
has 'this node is drained' <"$TMP/out"
on n1 netctl resume n3
on n1 netctl signal other KILL
wait_for "the process exits" 5 no_app
on n3 netctl restore $D >/dev/null

step "an application without clients keeps its own connections"
install "$TEST_TOP/tests/net/support/clients/own_connections.py" "$NETDIR/share/"
on n1 ssi-run --detach --name own python3 -S /share/own_connections.py
wait_for "the first round" 10 log_has n1 own '^0$'
on n1 netctl checkpoint own /var/tmp/own --keep-connections 1m
wait_for "the process exits" 5 app_is_gone own
last=$(on n1 netctl logs own | grep -x '[0-9]*' | tail -n 1)
on n1 netctl restore /var/tmp/own
wait_for "more rounds" 10 log_has n1 own "^$((last + 3))$"

step "invalid options are refused"
assert_fails 2 on n1 netctl checkpoint redis-server $D --keep-connections 11m 2>"$TMP/err"
assert_fails 2 on n1 netctl checkpoint redis-server $D --keep-connections 1m --leave-running 2>"$TMP/err"
has 'use only one of the two' <"$TMP/err"
