#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# `netctl explain` predicts the fate of real packets, and `ports` and `top` list the ports that have no owner but are not free.
# explain-states.sh has the other states.
. "${TEST_TOP:?}/tests/net/support/port_states.sh"
cluster_up
ports_up

step "a free and an owned port"
agree 7000 refused refused free
server n3 ledger 7000
agree 7000 delivered delivered 'owned ledger n3'

step "a restarting service"
on n1 netctl service add web --nodes n2 -- python3 /share/port_server.py 7001
has_claims 7001 4
on n2 touch /run/wait-7001
on n1 netctl signal web KILL
has_claims 7001 0
agree 7001 dropped - 'restarting web n2'
agree 7001 - refused free
listed 7001 'restarting web n2'
assert_match "$(on n3 netctl explain 10.77.0.250 $VIP:7001)" '^n. DROP: .*RESTARTING.*the service web is restarting on n2'

step "a suspended application, and the ephemeral ports of its node"
leased=$(leased_port n3)
cluster kill n3
is_dead n3
ASK='n1 n2'
agree 7000 dropped dropped 'suspended ledger n3'
agree "$leased" dropped dropped 'suspended  n3'
listed 7000 'suspended ledger n3'
assert_match "$(on n1 netctl ports :7000)" "$VIP:7000 +n3 +ledger .* suspended .*ledger is suspended on the dead node n3"
assert_match "$(on n1 netctl ports ":$leased/udp")" 'ephemeral ports of the dead node n3 .* ledger is suspended'
on n1 netctl explain 10.77.0.250 $VIP:7000 | lacks 'received the packet'

step "scripts still find that the port has no owner, and that the application does not run"
assert_eq "$(get n1 'ports :7000' length) $(get n1 'ports --node n3' length)" '0 0'
assert_fails 1 on n1 netctl ports --app ledger >"$TMP/out"
assert has ':7000 ' "$TMP/out"
assert_eq "$(get n1 'ports --app ledger --reserved' length)" 4

step "an application that is given up frees its ports"
on n1 netctl signal ledger KILL
agree 7000 refused refused free
listed 7000 ''
