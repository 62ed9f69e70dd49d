#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that localhost clients find a migrated server that has no port on a VIP.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
. "$TEST_TOP/tests/net/support/localhost.sh"
on n1 netctl init
on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file -
long_lease
on n1 ssi-run --detach --name app python3 /share/localhost.py serve app 0.0.0.0:7001 7002 7002/udp
wait_for "the server" 30 reaches n1 "app app app" 7001 7002 7002/udp

step "the cluster has no VIP"
on n1 netctl migrate app n2
assert_eq "$(reach n1 7001 7002 7002/udp)" "app app app"

step "a later VIP does not publish the server"
on n1 netctl vip add "$VIP/24"
assert_eq "$(reach n1 7001 7002 7002/udp)" "app app app"
assert_fails 1 on client nc -z -w 1 "$VIP" 7001

step "the server outlasts the last VIP"
on n1 netctl vip del "$VIP"
assert_eq "$(reach n1 7001 7002 7002/udp)" "app app app"
on n2 ssi-run --detach --name later --home n1 python3 /share/localhost.py serve later 0.0.0.0:7003
wait_for "a new server" 30 reaches n1 later 7003

step "its claims end with it"
on n1 netctl signal app KILL
wait_get n1 ports 'map(select(.app == "app")) | length' 0
