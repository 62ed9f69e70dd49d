#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a target starts no supervisor for a source that does not know yet that its migration has ended.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
on n2 setsid -f flock /run/netssi/streams.sock.lock sleep 600 </dev/null >/dev/null
wait_for "the lock" 10 on n2 pgrep -x sleep
on n2 ssi-run --detach --name app tail -f /dev/null

step "the source is declared dead while it waits for ssi-streams"
assert_eq "$(get n1 status '.[0].leader')" n1
on n2 netctl migrate app n3 &
wait_for "the target's ssi-streams" 20 on n3 test -S /run/netssi/streams.sock
on n2 nft 'table ip cut { chain out { type filter hook output priority 0; ip daddr 10.77.0.1 drop; }; }'
wait_get n3 moves length 0 20

step "its request reaches the target"
on n2 pkill -x sleep
has_outcome() { on n3 pgrep -x ssi-run || cluster log n2 | has 'n3: the migration was aborted'; }
wait_for "the target's answer" 10 has_outcome
assert_fails 1 on n3 pgrep -x ssi-run
