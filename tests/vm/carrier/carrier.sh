#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: client
# Tests the in-kernel stream relay (carriers) of the dynstream module in one guest: every operation,
# filters, fuzzed ioctls and frames, allocation failures, simulated migrations, and both sides closing
# concurrently. It also verifies that the module cannot be unloaded while in use and that /proc lists its
# users. STRESS_SEED=N reproduces a run; STRESS_SECONDS=N sets its duration.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$VMDIR/share
cp "$TEST_O"/bin/{carrier-try,carried-talk} "$share/"
at_exit "rm -f '$share'/{carrier-try,carried-talk}"
seed=${STRESS_SEED:-1} seconds=${STRESS_SECONDS:-$((2 * ${SLOW:-1}))}
on client modprobe dynstream

step "carrier operations"
on client /share/carrier-try cases

step "fuzzed ioctls and frames"
on client /share/carrier-try mutated "$seed" "$seconds"

if on client test -e /proc/self/fail-nth; then
	step "allocation failures"
	on client sh -ec 'mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
		cd /sys/kernel/debug; for f in failslab fail_page_alloc; do echo 0 >$f/verbose; echo N >$f/ignore-gfp-wait; done'
	on client /share/carrier-try no-memory
fi

step "two ssi-streams processes: migrations, broken connections, kernel relay turned off and on"
on client /share/carried-talk played "${MOVES:-$(by_size 2 3 3)}"

step "concurrent operations; the module cannot be unloaded and /proc lists its user"
on client /share/carrier-try at-once "$seed" 1000000 &
STRESS=$!
# Stop the process while checking, because it has no carrier open between two iterations.
kept() { on client sh -c 'pkill -STOP -x carrier-try; grep -q "^carrier name=test0 pid=$(pgrep -x carrier-try) command=carrier-try streams=1 " \
	/proc/net/ssi_carriers || { pkill -CONT -x carrier-try; false; }'; }
wait_for "a carrier with a stream" 30 kept
assert_fails 1 on client rmmod dynstream
on client pkill -KILL -x carrier-try
wait $STRESS && fail "carrier-try exited before it was killed"
on client /share/carrier-try at-once "$seed" "$seconds"
assert_empty on client cat /proc/net/ssi_carriers
on client rmmod dynstream
