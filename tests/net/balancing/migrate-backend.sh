#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a backend of a load-balanced port migrates with its connections and without losing client
# data, and that its node can be drained.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
. "$TEST_TOP/tests/net/support/shared.sh"
VIP6=fd77::100
on n1 netctl vip add $VIP6/64
for node in n1 n2 n3; do wait_get $node vips 'length' 2 20; done
UDP=$VIP
hold_both() { clients hold $VIP && clients hold $VIP6; }

step "two backends migrate repeatedly while each has connections in the other's hash buckets"
serve n1
shares n1:100
wait_for "n1" 10 clients_say n1 who $VIP6
hold_both
serve n2 --health 'test ! -e /tmp/ill' --health-interval 200ms --health-failures 2 --weight 300
shares "n1:25 n2:75"
hold_both
on n1 netctl weight web@n2 100
shares "n1:50 n2:50"
wait_for "datagrams for both" 10 clients_say "n1 n2" who_udp $VIP
clients load $VIP
clients load_udp $VIP
clients murmur
for move in "web@n1 n3" "web@n2 n1" "web@n1 n2" "web@n2 n3" "web@n1 n1"; do
	# shellcheck disable=SC2086
	on n1 netctl migrate $move
	assert_eq "$(clients check)" "on: n1 n2" "after $move"
done
shares "n1:50 n3:50"
assert_empty clients end
assert_eq "$(get n2 "explain 10.77.0.250:$(clients port_of n2) $VIP:8000" '.[0] | "\(.node) \(.app)"')" "n3 web@n2"

step "a port number is ambiguous for migrate, and a node can have only one backend per port"
assert_fails 1 on n1 netctl migrate :8000 n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'several'
assert_fails 1 on n1 netctl port add :8000 node n3 --share 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'belongs to web@n2 on node n3'

step "if a migration fails after the freeze, the backend resumes on the source node"
clients load $VIP
# The check does not see a socket that is only bound.
on n2 python3 -Sc 'import os, signal, socket
s = socket.socket()
s.bind(("", 8000))
print(os.getpid(), file=open("/run/rival", "w"), flush=True)
signal.pause()' &
wait_for "a host program on n2 has the port" 5 on n2 test -s /run/rival
assert_fails 1 on n1 netctl migrate web@n2 n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'still running on the source node: .*in use'
on n2 sh -c 'kill $(cat /run/rival)'
assert_eq "$(clients check)" "on: n1 n2"

step "drain migrates the backend to the node that has none"
on n1 netctl drain n3
shares "n1:50 n2:50"
assert_eq "$(clients check)" "on: n1 n2"
on n1 netctl resume n3
assert_empty clients end

step "if all nodes have a backend, drain stops new clients and completes when the connections close"
serve n3
shares "n1:33 n2:33 n3:33"
assert_fails 1 on n2 netctl drain n1 >"$TMP/out"
assert_match "$(cat "$TMP/out")" 'web@n1 stays: .*gets no new clients and has [1-9][0-9]* connections'
shares "n1:0 n2:50 n3:50"
assert_eq "$(clients check)" "on: n1 n2"
clients release
drained() { on n2 netctl drain n1 >"$TMP/out" 2>&1; }
wait_for "the drain to be done" 10 drained
assert_match "$(cat "$TMP/out")" 'web@n1 stays but is idle'
on n1 netctl resume n1

step "a backend migrates to a node whose backend just exited, and keeps its name and weight in a restart"
wait_for "n1 to have clients again" 10 clients_say "n1 n2 n3" hold $VIP
on n1 netctl signal web@n3 KILL
shares "n1:50 n2:50"
on n1 netctl migrate web@n2 n3
assert_eq "$(clients check)" "closed: n3, on: n1 n2"
clients release
on n3 touch /tmp/ill
shares n1:100
on n3 rm /tmp/ill
wait_get n1 apps '[.[].app] | sort | join(" ")' "web@n1 web@n2" 20
shares "n1:50 n3:50"

step "the source node fails after the image is transferred, and the backend resumes on the target with its connections"
wait_for "clients for both" 10 clients_say "n1 n2" who $VIP
assert_eq "$(clients hold $VIP)" "n1 n2"
on n1 netctl set memory criu # a memory stream would need the target's CRIU before the freeze
gate_criu n2
on n2 touch /run/shut
wait_get n2 vips '[.[].nodes[] | select(.node == "n2") | .state] | unique[]' up 20
on n1 netctl migrate web@n2 n2 &
wait_get n1 moves '.[0].step' image-complete 20
cluster kill n3
shares "n1:50 n2:50"
on n2 rm /run/shut
assert_eq "$(clients check)" "on: n1 n2"
assert_eq "$(clients who $VIP)" "n1 n2"
