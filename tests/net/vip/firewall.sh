#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that the cluster works behind a default-drop nftables firewall that also drops packets that
# conntrack classifies as invalid.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
tmpdir

# Install a default-drop firewall with the exceptions listed in docs/how-to/install.md. Load the table
# atomically, because a partially loaded table would drop packets.
firewall()
{
	local rules
	rules=$(documented 'nft add rule inet filter input') || fail "docs/how-to/install.md lists no firewall rules"
	on "$1" nft -f - <<-EOF
	table inet filter {
		chain input {
			type filter hook input priority 0; policy drop
			ct state invalid counter name invalid drop
			ct state established,related accept
			iif lo accept
			icmp type echo-request accept
		}
		counter invalid { }
		chain output {
			type filter hook output priority 0
			ct state invalid counter name invalid drop
		}
	}
	${rules//nft /}
	EOF
}
invalid() { on "$1" nft -j list counters | jq '[.nftables[].counter? | select(. and .name == "invalid").packets] | add // 0'; }

none_invalid()
{
	local n
	for n in n1 n2 n3; do
		assert_eq "$(invalid $n)" 0 "$n: packets that connection tracking calls invalid"
	done
}

step "nodes behind the firewall form a cluster"
on n1 test -e /proc/sys/net/netfilter/nf_conntrack_count || skip "nf_conntrack"
for n in n1 n2 n3; do
	firewall $n
done
cluster_vip
redis n1
wait_get n2 "ports :6379" '.[0].node' n1
wait_for "the server answers" 5 answers

step "a port without a rule stays closed"
on n1 ssi-run --detach --name unlisted nc -lk 7000
wait_get n2 "ports :7000" '.[0].node' n1
assert_fails 1 on client nc -z -w 1 $VIP 7000

step "a server migrates away and back while count-client is connected"
count_begin -i 5
for node in n2 n3 n1 n2 n1; do
	on n1 netctl migrate redis-server $node
	sleep 0.3 # Let the sequence numbers advance well past those that the next node last saw.
done
count_end
none_invalid

step "an application with an outgoing connection migrates"
on client redis-server --port 6390 --protected-mode no --save '' --daemonize yes >/dev/null
ready() { [ "$(get n1 ports '[.[] | select(.state == "leased")] | length')" = 3 ]; }
wait_for "source ports" 10 ready
on n1 ssi-run --detach --name out count-client -i 5 -t 600 10.77.0.250 6390
counted() { on "$1" netctl logs out --lines 1 | cut -d, -f1; }
beyond() { local now; now=$(counted "$1"); [[ $now =~ ^[0-9]+$ ]] && [ "$now" -gt "$2" ]; }
wait_for "the client makes progress" 10 beyond n1 5
for node in n3 n1 n2 n1; do
	was=$(counted n1)
	on n1 netctl migrate out $node
	wait_for "the client makes progress on $node" 20 beyond $node $((was + 5))
done
on n1 netctl signal out TERM
logged() { on n1 sh -c "cat /run/netssi/log/out.log" | has '^summary .*resets=0 reconnects=0 wrong=0'; }
wait_for "nothing broke" 10 logged
on n1 sh -c "grep ^summary /run/netssi/log/out.log"
none_invalid

step "the ruleset is flushed and reloaded under traffic"
count_begin -i 5
for n in n1 n2 n3; do
	on $n nft flush ruleset
	firewall $n
done
was=$(on client redis-cli -h $VIP get count)
more() { [ "$(on client redis-cli -h $VIP get count)" -gt $((was + 20)) ]; }
wait_for "the client makes progress" 10 more
count_end
none_invalid
