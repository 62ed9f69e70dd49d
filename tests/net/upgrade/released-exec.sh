#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node of release 0.1 starts no commands, and replicates the state of a rolling operation.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
export STAGE=$TEST_O/release-0.1/build/stage
[ -x "$STAGE/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up
root=/proc/$(cat "$NETDIR/holder")/root
for node in n2 n3; do
	(cd "$TEST_TOP" && scripts/install install "$TEST_O/manifest" "$root/proc/$(cat "$root/mnt/$node/init")/root")
	cluster netd $node stop
	cluster netd $node start
done
cluster_form
exec_begin

run 1 on n2 netctl exec all -- true
assert_match "$err" "^netctl: n1: not started: the node's release cannot"
run 1 on n2 netctl exec all --rolling -- true
assert_match "$err" 'nothing was changed'
run 0 on n2 netctl exec n2,n3 --rolling -- true
same_tables() { [ "$(on n1 netctl sets -j)" = "$(on n2 netctl sets -j)" ]; }
wait_for "the tables are the same on both releases" 10 same_tables
