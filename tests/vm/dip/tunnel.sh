#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# alone
# The tunnel's protection on the netfilter data path and with ESP. n3's cluster address is behind a gateway, so the
# packets for it are encrypted.
export CLUSTER=$TEST_TOP/tests/vm/cluster NETDIR=$VMDIR
. "${TEST_TOP:?}/tests/net/support/outsiders/forged.sh"
cluster_up 3
on n3 ip addr add 10.78.0.3/32 dev lo
for node in n1 n2 client; do on $node ip route add 10.78.0.3 via 10.77.0.3; done
LEASE_MS=60000 cluster_form 2
on n1 netctl token | on n3 netctl join 10.77.0.1 --addr 10.78.0.3 --token-file -
on n1 netctl vip add $VIP/24 --mode tunnel --datapath netfilter
forged_listen
forged_steps

on n3 ssi-run --detach --name echo socat tcp-listen:7002,fork,reuseaddr exec:cat
on n3 nft 'table ip count { chain c { type filter hook prerouting priority 0; udp dport 7948 meta ipsec missing counter; }; }'
echoes() { on n1 sh -c "[ \"\$(head -c 50000 /dev/zero | socat -t 3 - tcp:$VIP:7002,connect-timeout=3 | wc -c)\" = 50000 ]"; }
plaintext() { on n3 nft list table ip count | sed -n 's/.*packets \([0-9]*\).*/\1/p'; }
encrypts() { on "$1" ip xfrm policy list dir out | has 'dst 10.78.0.3/32 proto udp dport 7948'; }
spi() { on n1 ip xfrm state list dst 10.78.0.3 | sed -n 's/.* spi \([^ ]*\) .*/\1/p'; }
has_other_key_than() { [[ $(spi) =~ ^0x[0-9a-f]+$ && $(spi) != "$1" ]]; }

step "only the path through the gateway is encrypted, and refuses plaintext"
wait_for "an echo" 30 echoes
assert encrypts n1
on n1 ip xfrm policy list dir out | lacks 'dst 10.77.0.2/32'
on n3 ip xfrm policy list dir in | has 'src 10.77.0.1/32 dst 10.78.0.3/32 proto udp dport 7948'

step "the key works without netd, and the next netd replaces it"
old=$(spi)
on n1 pkill -STOP -x netd
assert echoes
on n1 pkill -CONT -x netd
restart_netd n1
wait_for "a new key" 30 has_other_key_than "$old"
wait_for "an echo" 30 echoes

step "no plaintext is sent after another program has flushed IPsec"
on n1 pkill -STOP -x netd
for node in n1 n3; do on $node sh -ec 'ip xfrm policy flush; ip xfrm state flush'; done
assert_fails 1 echoes
on n1 pkill -CONT -x netd
wait_for "an echo" 30 echoes
assert_eq "$(plaintext)" 0 "unencrypted packets"

step "the setting turns encryption off"
on n1 netctl set tunnel plaintext
wait_for "no key" 30 prints_nothing spi
wait_for "an echo" 30 echoes
assert [ "$(plaintext)" -gt 0 ]

step "a firewall that drops ESP blocks the tunnel, and status says so"
on n3 nft 'table ip block { chain c { type filter hook input priority 0; meta l4proto esp drop; }; }'
on n1 netctl set tunnel encrypted
wait_for "the report" 30 status_matches n1 'tunnel to n3 .* is blocked: ESP packets do not arrive'
before=$(plaintext)
assert_fails 1 echoes
assert_eq "$(plaintext)" "$before" "unencrypted packets"
on n3 nft delete table ip block
wait_for "encryption" 30 encrypts n1

step "nothing remains of the last VIP"
on n1 netctl vip del $VIP
for node in n1 n3; do
	wait_for "no policy on $node" 30 prints_nothing on $node sh -c 'ip xfrm policy | sed -n /7948/p'
done
assert_empty spi
on n1 nft list tables | lacks netssi-tunnel
