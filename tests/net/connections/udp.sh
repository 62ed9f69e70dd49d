#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that a UDP server answers every request while it migrates from node to node.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

on n1 ssi-run --detach --name echo socat udp-recvfrom:5353,bind=$VIP,fork exec:cat
on n1 ssi-run --detach --name neighbour socat tcp-listen:5353,bind=$VIP,fork exec:cat
wait_get n3 "ports :5353/udp" '.[0].node' n1
wait_get n3 "ports :5353/tcp" '.[0].node' n1
for node in n2 n3 n1; do
	assert_eq "$(echo "to $node" | on client nc -u -W 1 -w 20 $VIP 5353)" "to $node"
	on n2 netctl migrate echo $node
	wait_get n3 "ports :5353/udp" '.[0].node' $node
	assert_eq "$(echo "on $node" | on client nc -u -W 1 -w 20 $VIP 5353)" "on $node"
done

step "a migration leaves alone another application that has the same port number in the other protocol"
assert_eq "$(echo tcp | on client nc -W 1 -w 20 $VIP 5353)" tcp
on n2 netctl migrate neighbour n2
assert_eq "$(echo udp | on client nc -u -W 1 -w 20 $VIP 5353)" udp

step "fragmented datagrams that arrive during a migration are delivered"
on n1 ssi-run --detach --name large count-udp -l $VIP 5354
wait_get n3 "ports :5354/udp" '.[0].node' n1
on client count-udp -s 4000 $VIP 5354 >"$TMP/large" &
clients=$!
wait_for "answers" 10 grep -q , "$TMP/large"
for node in n2 n3; do
	on n1 netctl migrate large $node
done
on client pkill -TERM -x count-udp
wait $clients || fail "$(tail -n 1 "$TMP/large")"
tail -n 1 "$TMP/large"

step "after the server exits, one node replies with ICMP port unreachable"
on n1 netctl signal echo TERM
wait_get n2 "ports :5353/udp" length 0
out=$(on client sh -c "echo x | timeout 3 socat -t 2 - udp:$VIP:5353" 2>&1 || :)
assert_match "$out" refused
