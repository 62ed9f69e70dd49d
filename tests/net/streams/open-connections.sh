#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that explain and a migration's notes name the server of an open connection, and that `netctl
# streams` names an application in every row.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir

HELD=(5003 /run/held/socket)
explains() { wait_get n3 "explain app localhost:$1" '.[0] | "\(.node) \(.reason)"' "$2"; }
notes() { wait_get n1 "migrate app $1 --dry-run" "[.[0].notes[] | select(.reason | contains(\"$2\")).path | split(\", \")[]] | sort | join(\" \")" "$3"; }
serve n1 5001 5002 "${HELD[@]}"
serve n2 5002 "${HELD[@]}"
serve n3 5002 "${HELD[@]}"
probe app 7300
assert_eq "$(ask hold "${HELD[@]}")" "n1 n1"
on n1 netctl migrate app n2

step "while a connection is open, its server is the one in use"
assert_eq "$(ask new 5002 "${HELD[@]}")" "n2 n1 n1"
explains 5003 "n1 OPEN_CONNECTION"
explains 5002 "n2 CURRENT_NODE"
notes n1 'on n1 instead of the one on n2' localhost:5002
notes n3 'on n3 instead of the one on n1' '/run/held/socket localhost:5003'

step "connections that were opened and closed after the migration are not listed"
assert_eq "$(ask new 5001 5001 5001)" "n1 n1 n1"
assert_eq "$(get n3 streams '[.[] | select(.app == "" and .peer_program == "")] | length')" 0 "anonymous rows"

step "a closed connection no longer counts"
ask drop "${HELD[@]}"
assert_eq "$(ask new "${HELD[@]}")" "n2 n2"
assert_eq "$(get n3 "explain app localhost:5003" '.[0].reason')" CURRENT_NODE
notes n3 'on n3 instead of the one on n2' '/run/held/socket localhost:5002 localhost:5003'
