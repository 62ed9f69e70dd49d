#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that a load-balanced port spreads clients over its backends and that each connection stays with its
# backend. Backends start, migrate, change weight and fail under load. Only the connections of the failed
# backend may break.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
. "$TEST_TOP/tests/net/support/shared.sh"

step "a second backend joins under load, and an exclusive claim of the port is refused"
serve n1
shares n1:100
assert_eq "$(clients hold $VIP)" n1
clients load $VIP
serve n2
shares "n1:50 n2:50"
on n3 ssi-run --detach --name alone socat TCP-LISTEN:8000,reuseaddr - || :
wait_get n1 apps '[.[].app] | sort | join(" ")' "web@n1 web@n2"
assert_eq "$(clients hold $VIP)" "n1 n2"
assert_eq "$(get n1 status '.[0].ports')" 1 "ports that status counts"
assert_match "$(on n1 netctl ports)" 'WEIGHT.* 100 +50 %'
assert_match "$(on n1 netctl explain 10.77.0.250 $VIP:8000)" 'specify CLIENT:PORT'
assert_fails 1 on n1 netctl weight web 10 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'such as web@n[12]'
assert_fails 2 on n1 netctl weight web@n1 4294967301

step "a backend migrates with its connections, but not to a node that already has a backend"
assert_fails 1 on n1 netctl migrate web@n2 n1 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'web@n1 already serves port 8000 on n1'
clients murmur
on n1 netctl migrate web@n2 n3
shares "n1:50 n3:50"
assert_eq "$(clients check)" "on: n1 n2"
on n1 netctl migrate web@n2 n2
serve n3 --weight 200
shares "n1:25 n2:25 n3:50"
assert_eq "$(clients hold $VIP)" "n1 n2 n3"

step "weights change several times per second, and a backend with weight 0 keeps its connections"
on n3 sh -c 'netctl weight web@n3 100; for weight in 0 300 50 1000 1 0; do netctl weight web@n2 $weight; done'
shares "n1:50 n2:0 n3:50"
wait_for "n2 to have no new clients" 10 clients_say "n1 n3" who $VIP
assert_eq "$(clients check)" "on: n1 n2 n3"
on n1 netctl weight web@n2 100
shares "n1:33 n2:33 n3:33"
assert_empty clients end

step "a node failure resets only the connections of that node"
cluster kill n3
shares "n1:50 n2:50"
assert_eq "$(clients who $VIP)" "n1 n2"
assert_eq "$(clients check)" "on: n1 n2, reset: n3"
