#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# nodes: 2
# Tests a cluster with the netfilter data path. Local connections to the VIP use the TCP bypass unless a rule
# would see them. With DIP rules (nft on n1, legacy on n2), the rules before them see all packets and those
# after them only this node's. A client notices neither migrations nor the flushing of the rulesets.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
tmpdir
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
same_share count-client
on client ln -sf /share/count-client /usr/local/bin/
declare -A iptables=([n1]=iptables-nft [n2]=iptables-legacy)

# matched NODE RULE: prints the packet counter of a rule in the raw table.
matched() { on "$1" "${iptables[$1]}" -t raw -nvxL PREROUTING "$2" | awk '{ print $1 }'; }
exceeds() { [ "$(matched "$1" "$2")" -gt "$3" ]; }
grows() { wait_for "rule $2 on $1 matches" 30 exceeds "$1" "$2" $(($(matched "$1" "$2") + 5)); }
rows() { grep -c '^[0-9]' "$TMP/count" || :; }
rows_past() { [ "$(rows)" -gt "$1" ]; }
progresses() { wait_for "the client makes progress" 30 rows_past $(($(rows) + 3)); }
# serves OWNER OTHER
serves()
{
	local after
	grows "$1" 3
	after=$(matched "$2" 3)
	grows "$2" 1
	assert_eq "$(matched "$2" 3)" "$after" "packets after the DIP rule on $2"
}

on n1 netctl vip add $VIP/24 --datapath netfilter --mode shared
for node in n1 n2; do
	wait_get $node vips ".[0].nodes[] | select(.node == \"$node\") | \"\(.datapath) \(.state)\"" "netfilter up" 30
done

step "a local connection to the VIP uses the TCP bypass and is counted"
redis n1 --name server
on n1 ssi-run --detach --name local sh -c \
	"until /share/count-client -n 1 $VIP >/dev/null 2>&1; do sleep 0.5; done; exec /share/count-client -k local -i 50 $VIP"
goes n1
packets() { get n1 "stats --ports --node n1" '.[] | select(.port == 6379) | .packets_in'; }
before=$(packets)
goes n1
goes n1
assert test "$(packets)" -ge $((before + 10))

step "DIP rules steer, and stop the bypass"
count_begin -i 50
for node in n1 n2; do
	on $node "${iptables[$node]}-restore" <<-END
		*raw
		-A PREROUTING -s 10.77.0.250 -d $VIP -p tcp
		-A PREROUTING -d $VIP -j DIP
		-A PREROUTING -s 10.77.0.250 -d $VIP -p tcp
		COMMIT
	END
done
serves n1 n2
goes n1 watched

step "the server migrates, and the rules hold its packets"
on n1 netctl migrate server n2 -j | jq -e '.[0].held_packets > 0' >/dev/null
serves n2 n1

step "after the rulesets are flushed, one node answers"
on n1 nft flush ruleset
on n2 iptables-legacy -t raw -F
progresses

step "the bypass resumes when the server returns"
on n1 netctl migrate server n1
goes n1
progresses
count_end
on n1 pkill -TERM -x count-client
summary() { on n1 netctl logs local | grep summary >"$TMP/summary"; }
wait_for "the local client's summary" 20 summary
assert_match "$(cat "$TMP/summary")" 'resets=0 reconnects=0 wrong=0'

step "a container behind a node reaches the server on the other node, and stays connected"
. "$TEST_TOP/tests/net/support/host.sh"
container n2
wait_for "the container reaches the server" 30 in_box n2 timeout 5 redis-cli -h $VIP PING
coproc SESSION { in_box n2 redis-cli -h $VIP; }
id=$(in_session CLIENT ID)
on n1 netctl migrate server n2
assert_eq "$(in_session CLIENT ID)" "$id" "the container's connection"

step "the probes pass the module, and find a rule that takes a node's packets"
unreachable() { { on n1 netctl status -j || :; } | jq -r '.[0].problems[].problem' | has "clients cannot reach $VIP on node $1"; }
assert_fails 1 unreachable ''
on n2 ip rule add pref 0 to $VIP iif eth0 blackhole
on n2 ip rule add pref 1 to $VIP blackhole
wait_for "status names n2" 60 unreachable n2
on n2 sh -c "ip rule del pref 0 to $VIP blackhole; ip rule del pref 1 to $VIP blackhole"

step "a connection with the tls ULP but no keys, as older OpenSSL leaves it, migrates"
on n1 ssi-run --detach --name ulp setpriv --reuid 65534 python3 -uc '
import socket, time
listener = socket.create_server(("127.0.0.1", 0))
a = socket.create_connection(listener.getsockname())
b = listener.accept()[0]
a.setsockopt(socket.IPPROTO_TCP, 31, b"tls")  # TCP_ULP
while a.send(b"x") and b.recv(1):
    print("round trip")
    time.sleep(0.2)'
trips() { on n1 netctl logs ulp | grep -c 'round trip' || :; }
trips_past() { [ "$(trips)" -gt "$1" ]; }
wait_for "the program runs" 60 trips_past 0
on n1 netctl migrate ulp n2
wait_for "the program continues" 60 trips_past $(($(trips) + 3))
