#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that connections in every state keep their tracking entries, marks and NAT behind a strict firewall.
. "${TEST_TOP:?}/tests/net/support/tracked.sh"
cluster_up
on n1 test -e /proc/net/nf_conntrack || skip "nf_conntrack"
strict n1
strict n2
tracked_cluster

step "n1 marks the connections, and translates the destination of an outgoing one"
on n1 nft -f - <<'EOF'
table inet site {
	chain mark_in { type filter hook input priority -10; tcp dport 7000 ct state new ct mark set 42; }
	chain mark_out { type filter hook output priority -10; th dport 7010 ct state new ct mark set 43; }
	chain out { type nat hook output priority -100; ip daddr 10.77.0.249 dnat ip to 10.77.0.250; }
}
EOF
# NAT needs its hooks on the target, but no rule that would translate again.
on n2 nft 'table inet site { chain out { type nat hook output priority -100; }; }'
start_peer client
peer client serve
start_app n1 10.77.0.249 fd77::250
for host in n1 n2; do start_peer $host; done
for host in client n1 n2; do peer $host connect; done

for node in n2 n1; do
	step "migrate to $node"
	peer client prepare
	migrate_losslessly $node
	peer client verify
	peer n1 ping
	peer n2 ping
	assert_eq "$(entries $node 'ESTABLISHED.* dport=7000 .*mark=42' | wc -l)" 6 "marked incoming connections"
	assert_eq "$(entries $node 'ESTABLISHED.* dport=7010 .*mark=43' | wc -l)" 2 "marked outgoing connections"
done

step "the source keeps only the entries of its own clients, and no packet was refused"
assert_eq "$(entries n2 'ESTABLISHED.* dport=7000 ' | wc -l)" 2
assert_empty entries n2 'ESTABLISHED.* dport=7010 '
assert_eq "$(refused_packets n1) $(refused_packets n2)" "0 0"
