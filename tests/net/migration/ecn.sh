#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that connections keep ECN and the other negotiated TCP properties, with CRIU and with the fast path.
. "${TEST_TOP:?}/tests/net/support/tracked.sh"
cluster_up
tracked_cluster
on client sysctl -qw net.ipv4.tcp_ecn=1

# Print the options, the congestion control algorithm, the window scales and the MSS of each connection.
negotiated()
{
	on "$1" ss -HtinoO state established sport = :7000 |
		sed -E 's/^[0-9 ]+//; s/timer:[^ ]*//; s/ ecnseen//; s/(wscale:[0-9,]+).* (mss:[0-9]+) .*/\1 \2/; s/[[:space:]]+/ /g' | sort
}
echoes() { on client nft -j list counter inet congested echoes | jq '.nftables[1].counter.packets'; }

start_peer client
start_app n1
for move in 'n1 n2 1' 'n2 n1 20'; do
	read -r from to count <<<"$move"
	step "migrate $((2 * count)) connections to $to"
	peer client connect 7000 "$count"
	peer client ping
	wait_for "the earlier connections to close" 10 eval "[ \$(negotiated $from | wc -l) = $((2 * count)) ]"
	before=$(negotiated "$from")
	assert_eq "$(grep -c 'ts sack ecn .*wscale' <<<"$before")" $((2 * count)) "connections with ECN"
	migrate_losslessly "$to"
	assert_eq "$(negotiated "$to")" "$before"
done
assert jq -e '.[0].fast_sockets >= 32' "$TMP/result"

step "the server echoes a congestion mark on each IPv4 connection"
on client nft -f - <<'EOF'
table inet congested {
	counter echoes { }
	chain out { type filter hook output priority 0; ip ecn ect0 ip ecn set ce; }
	chain in { type filter hook input priority 0; tcp sport 7000 tcp flags & (ecn | psh) == ecn | psh counter name echoes; }
}
EOF
peer client ping
assert test "$(echoes)" -ge 20

if full && on client sysctl -qw net.ipv4.tcp_ecn=3 2>/dev/null; then
	step "the migration reports Accurate ECN as lost"
	on n1 sysctl -qw net.ipv4.tcp_ecn=3
	peer client connect
	peer client ping
	wait_for "the earlier connections to close" 10 eval "[ \$(negotiated n1 | wc -l) = 2 ]"
	on n1 netctl migrate app n2 2>&1 | has '2 TCP connections lost Accurate ECN'
	peer client ping
fi
