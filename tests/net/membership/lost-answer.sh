#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a command ends if another node's answer is lost with a connection that only that node knows to be broken.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
gate_criu n2 "$IN_DUMP"
cluster_vip
long_lease
tmpdir

on n2 ssi-run --detach --name app sleep 1000

step "n3 receives nothing more on its current connections to n2"
# The request must arrive first. Without acknowledgements, TCP would not send it while it retransmits an earlier ping.
on n2 touch /run/shut
{ on n3 netctl migrate app n1 || :; touch "$TMP/ended"; } &
wait_for "n2 receives the request" 10 on n2 test -e /run/at-gate
ports=$(on n3 ss -Htn state established dst 10.77.0.2 | sed -E 's/.*:([0-9]+) .*:([0-9]+).*/\2 . \1/' | paste -sd,)
on n3 nft "table ip lose { chain in { type filter hook input priority 0
	ip saddr 10.77.0.2 tcp sport . tcp dport { $ports } drop; }; }"
on n2 rm /run/shut
has_answered() { cluster log n2 | has "app migrated to n1"; }
wait_for "n2 answers" 10 has_answered

step "n2 closes these connections and opens a new one"
on n2 ss -K dst 10.77.0.3 >/dev/null
has_ended() { on n2 netctl streams >/dev/null 2>&1 || :; [ -e "$TMP/ended" ]; }
wait_for "the command ends" 5 has_ended

step "both nodes connect at the same time"
rm "$TMP/ended"
on n3 nft delete table ip lose
on n1 netctl migrate app n2
links() { on n2 ss -Htn state established dst 10.77.0.3; }
has_links() { [ "$(links | wc -l)" -ge "$1" ]; }
# A call opens a connection only after the node has noticed that all its old ones are closed.
connects()
{
	! has_links "$2" || return 0
	{ on "$1" netctl streams || :; } &
	return 1
}
on n3 pkill -STOP -x netd
on n2 ss -K dst 10.77.0.3 >/dev/null
wait_for "n2 connects" 5 connects n2 1
on n2 pkill -STOP -x netd
on n3 pkill -CONT -x netd
wait_for "n3 connects" 5 connects n3 2
on n2 pkill -CONT -x netd
wait
assert has_links 2

step "only the connection with the answer is closed"
on n2 nft 'table ip lose { chain out { type filter hook output priority 0; ip daddr 10.77.0.3 ip length > 500 counter drop; }; }'
{ on n3 netctl migrate app n1 || :; touch "$TMP/ended"; } &
is_dropped() { on n2 nft list table ip lose | has 'packets [1-9]'; }
wait_for "n2 answers" 10 is_dropped
links | awk '$2 > 400 { print $3, $4 }' | while read -r from to; do on n2 ss -K src "$from" dst "$to"; done
on n2 nft delete table ip lose
wait_for "the command ends" 5 test -e "$TMP/ended"
