#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# `netctl explain` predicts the fate of packets that nodes of the previous release receive, and those nodes can still ask.
. "${TEST_TOP:?}/tests/net/support/port_states.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
cluster_up
ports_up
long_lease
upgrade n1
ASK=n1

server n2 old 7000
agree 7000 delivered delivered 'owned old n2'
for port in 7001 7002 7003; do agree $port refused refused free; done
server n1 new 7001
assert_eq "$(get n2 "explain 10.77.0.250 $VIP:7001" '.[0] | "\(.node) \(.app) \(has("socket"))"')" 'n1 new false'

step "a restarting service on an ephemeral port, for which an old node answers"
port=$(leased_port n2)
on n1 netctl service add web --nodes n3 -- python3 /share/port_server.py "$port"
has_claims "$port" 4
on n3 touch "/run/wait-$port"
on n1 netctl signal web KILL
has_claims "$port" 0
agree "$port" dropped - 'restarting web n3'
