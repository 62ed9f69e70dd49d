#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node of release 0.1 shares a cluster in which jobs run. It gets none, and refuses remote starts.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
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
long_lease
jobs_begin

step "the older node refuses starts"
fails 125 'the release on n1 cannot start programs for other nodes' on n2 ssi-run --node n1 true
fails 125 'older release' on n2 ssi-run --job --node n1 true
on n2 ssi-run --detach sleep 1000
on n3 ssi-run --detach --name other sleep 1000
assert_match "$(on n2 ssi-run --node auto hostname)" '^n[23]$'

step "jobs run on the other nodes"
hold n2 a running
hold n2 b running
assert_eq "$(sort "$SHARE"/?.ran | xargs)" "n2 n3"
hold n3 c waiting
finish a b c
same_tables() { [ "$(on n1 netctl sets -j)" = "$(on n2 netctl sets -j)" ]; }
wait_for "the tables are the same on both releases" 10 same_tables
