#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the balancer reunites applications that talk over localhost, and does not split them.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000
on n1 netctl set balance_memory_high 100
redis n1 --name db --move manual
wait_for "an answer" 5 answers
on n1 ssi-run --detach --name counter count-client -i 50 127.0.0.1 6379
counted() { on n1 netctl logs counter | has "$1"; }
wait_for "the counter" 10 counted '^[0-9]'

step "an application with a localhost peer stays, even though it breaks a rule"
on n1 netctl rules counter --nodes n2,n3
on n2 netctl balance | has 'counter stays on n1: it has localhost connections on n1'
on n1 netctl rules counter --nodes -

step "a split pair is reunited after the rest period"
on n1 netctl migrate counter n2
wait_get n1 streams length 1
no_moves
on n2 netctl balance | has 'counter stays on n2: its last migration'
on n1 netctl set balance_rest_ms 0
on n2 netctl balance --dry-run -j | tee "$TMP/plan" | same balance
assert_eq "$(jq -r '.[0].moves[].reason' "$TMP/plan")" 'it has localhost connections with db on n1'
on n1 netctl set balance_ms 500
on n1 netctl set balance on
runs_on counter n1 20
wait_get n1 streams length 0
on n1 netctl signal counter TERM
wait_for "the summary" 10 counted '^summary .*resets=0'
