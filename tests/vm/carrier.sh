#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: client
# guests: left as they came
# Carriers of the module dynstream in one guest: each operation, filters, mutated calls and frames, memory that runs out, moves that are
# played, and both sides that close at once.
# The module stays while it carries, and says for whom. STRESS_SEED=N STRESS_SECONDS=N repeat and prolong it.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$TEST_O/vm/share
cp "$TEST_O"/bin/{carrier-try,carried-talk} "$share/"
at_exit "rm -f '$share'/{carrier-try,carried-talk}"
seed=${STRESS_SEED:-1} seconds=${STRESS_SECONDS:-$((2 * ${SLOW:-1}))}
on client modprobe dynstream

step "the operations"
on client /share/carrier-try cases

step "mutated calls and frames"
on client /share/carrier-try mutated "$seed" "$seconds"

if on client test -e /proc/self/fail-nth; then
	step "no memory"
	on client sh -ec 'mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
		cd /sys/kernel/debug; for f in failslab fail_page_alloc; do echo 0 >$f/verbose; echo N >$f/ignore-gfp-wait; done'
	on client /share/carrier-try no-memory
fi

step "under two ssi-streams: an application moves, wires break, the module is turned off and on"
on client /share/carried-talk played "${MOVES:-3}"

step "all at once; the module stays meanwhile, and says who keeps it"
on client /share/carrier-try at-once "$seed" 1000000 &
STRESS=$!
# In one look: between two rounds nothing is open.
kept() { on client sh -c 'pkill -STOP -x carrier-try; grep -q "^carrier name=test0 pid=$(pgrep -x carrier-try) command=carrier-try streams=1 " \
	/proc/net/ssi_carriers || { pkill -CONT -x carrier-try; false; }'; }
wait_for "a carrier with a stream" 30 kept
assert_fails 1 on client rmmod dynstream
on client pkill -KILL -x carrier-try
wait $STRESS && fail "it was not killed"
on client /share/carrier-try at-once "$seed" "$seconds"
assert_eq "$(on client cat /proc/net/ssi_carriers)" ""
on client rmmod dynstream
