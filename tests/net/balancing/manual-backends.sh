#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Test a load-balanced port that is assigned to several nodes with `netctl port add --share`, for servers
# that run outside ssi-run. The test covers TCP, UDP, IPv4 and IPv6.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl vip add fd77::100/64
# The server reads the request before it exits. Otherwise socat can fail to deliver the request and discard the answer.
answer='SYSTEM:read request; hostname'
for node in n1 n2 n3; do
	wait_get $node vips '[.[] | select(.addr == "fd77::100")] | length' 1 20
	on $node setsid -f socat -t 20 TCP6-LISTEN:8080,fork,reuseaddr,ipv6only=0 "$answer" </dev/null >/dev/null 2>&1
	on $node setsid -f socat -t 20 UDP4-RECVFROM:8080,fork,bind=$VIP "$answer" </dev/null >/dev/null 2>&1
done
shares() { wait_get n1 "ports $1" '[.[] | select(.vip == "10.77.0.100" and .proto == "'"$2"'") | "\(.node):\(.share)"] | sort | join(" ")' "$3" 20; }
# `ask` makes 60 requests and prints the names of the nodes that answered.
cat >"$NETDIR/share/ask" <<'END'
import socket, sys
kind = socket.SOCK_DGRAM if sys.argv[1] == "udp" else socket.SOCK_STREAM
who = set()
for i in range(60):
    with socket.socket(socket.AF_INET6 if ":" in sys.argv[2] else socket.AF_INET, kind) as s:
        s.settimeout(20)
        s.connect((sys.argv[2], 8080))
        s.send(b"?\n")
        who.add(s.recv(100).decode().strip())
print(*sorted(who))
END
all_answer() { [ "$(on client python3 /share/ask "$1" "$2")" = "$3" ]; }

step "a port assigned to three nodes is served by all of them"
for node in n1 n2 n3; do
	on $node netctl port add :8080 node $node --share
	on $node netctl port add :8080/udp node $node --share
done
shares :8080 tcp "n1:33 n2:33 n3:33"
shares :8080 udp "n1:33 n2:33 n3:33"
for how in "tcp $VIP" "tcp fd77::100" "udp $VIP"; do
	# shellcheck disable=SC2086
	wait_for "all to answer: $how" 20 all_answer $how "n1 n2 n3"
done

step "change a weight; an exclusive assignment and invalid weights are rejected"
on n2 netctl port add :8080 node n1 --share --weight 0
shares :8080 tcp "n1:0 n2:50 n3:50"
wait_for "n1 to have no new clients" 20 all_answer tcp $VIP "n2 n3"
assert_fails 1 on n2 netctl port add :8080 node n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'already|several nodes'
assert_fails 2 on n2 netctl port add :8081 node n2 --weight 5 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'requires --share'
assert_fails 2 on n2 netctl port add :8081 node n2 --share --weight 1001 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '0 to 1000'

step "remove the port from one node, then from all nodes"
on n1 netctl port del :8080 node n2
wait_for "n3 alone" 20 all_answer tcp $VIP n3
on n1 netctl port del :8080
wait_get n1 "ports :8080" '[.[] | select(.proto == "tcp")] | length' 0
wait_for "a refusal" 10 refused 8080
