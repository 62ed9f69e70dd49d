#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application keeps its name while its supervisor is slow to start it, as on a busy node.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
DELAY_SECONDS=12 # longer than netd waits for other replies of a supervisor

step "the supervisor is delayed after netd has allowed the start, when it creates the program's pipes"
on n1 strace -qo /run/trace -e trace=pipe2 -e inject=pipe2:delay_enter=${DELAY_SECONDS}s:when=1 \
	ssi-run --name slow count-server 7001 &
wait_for "the delay" 10 on n1 grep -qs pipe2 /run/trace
assert on n1 pgrep -x ssi-run-init
assert_eq "$(get n2 apps '.[].state')" starting

step "the program runs under its name, which no other node can take"
wait_for "the program" $DELAY_SECONDS on n1 pgrep -x count-server
wait_get n2 apps '.[] | "\(.app) \(.state) \(.node)"' "slow running n1"
assert_match "$(on n2 ssi-run --detach --name slow sleep 1000 2>&1 || :)" 'already running on n1'
wait_for "the port" 5 on client nc -z -w 2 $VIP 7001
