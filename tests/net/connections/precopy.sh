#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that connections and their tracking entries reach the target before the freeze, and that the freeze
# corrects those that have changed since. Both nodes have a strict firewall.
. "${TEST_TOP:?}/tests/net/support/precopy.sh"
cluster_up 2
cluster_vip 2
tmpdir
strict n1
strict n2
precopy_begin
tracked() { entries "$1" 'ESTABLISHED src=[^ ]*250 .*dport=6379' | wc -l; }
# shellcheck disable=SC2016
epoll_entries() { on "$1" sh -c 'grep -ho "^tfd:.*pos" /proc/$(pgrep -x redis-server)/fdinfo/*' | sort; }

step "connections open, close and carry data after the pre-copy"
migrate_until n2 n1 sockets-copied
assert_eq "$(sockets n2 established) $(tracked n2)" "$IDLE $((IDLE - 20))" "sockets and entries before the freeze"
peer client change
watched=$(epoll_entries n1)
proceed n1
wait $MOVE || fail "$(cat "$TMP/result")"
assert_eq "$(epoll_entries n2)" "$watched" "the epoll entries"
# CRIU migrates the highest fd.
assert_match "$(precopied)" "^($((IDLE - 40))|$((IDLE - 41)))$"
assert_eq "$(sockets n2 connected) $(tracked n2)" "$IDLE $((IDLE - 20))" "sockets and entries after the migration"
assert_eq "$(on n2 ss -Htni 'sport = :6379' | grep -cE ' mss:[0-9]{4}')" "$IDLE" "sockets with a full segment size"
check_clients

step "a cancelled migration leaves nothing on the target"
migrate_until n1 n2 sockets-copied
on n1 netctl cancel "$APP"
assert_fails 1 wait $MOVE
proceed n2
is_clean() { [ "$(sockets n1 connected) $(tracked n1)" = '0 0' ]; }
wait_for "no sockets and entries" 10 is_clean
check_clients

step "connections with a short keepalive time are left to the freeze, and destroyed sockets are replaced"
cli CONFIG SET tcp-keepalive 5
peer client change
migrate_until n1 n2 sockets-copied
assert_eq "$(sockets n1 established)" $((IDLE - 20))
on n1 nft 'table inet untracked { chain out { type filter hook output priority raw; tcp sport 6379 notrack; }; }'
on n1 ss -HKtn 'sport = :6379 and dst 10.77.0.250' >/dev/null
on n1 nft delete table inet untracked
proceed n2
wait $MOVE || fail "$(cat "$TMP/result")"
check_clients

full || exit 0
step "the summary counts the pre-copied connections"
assert_match "$(on n1 netctl migrate "$APP" n2)" 'sockets.* \([0-9]{3} pre-copied\)'
