#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies placement in a cluster in which one node still runs release 0.1.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
export STAGE=$TEST_O/release-0.1/build/stage
[ -x "$STAGE/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000
idler n1 early

upgrade()
{
	local root
	root=/proc/$(cat "$NETDIR/holder")/root
	(cd "$TEST_TOP" && scripts/install install "$TEST_O/manifest" "$root/proc/$(cat "$root/mnt/$1/init")/root")
	cluster netd "$1" stop
	cluster netd "$1" start
	wait_get "$1" vips '.[0].state' up 20
}
upgrade n1
upgrade n2
idler n2 late

step "the released node has no load figures, and prevents strict rules"
on n1 netctl load | has 'the load of n3 is unknown'
assert_eq "$(get n1 rules '[.[].move] | join(" ")')" 'manual auto'
refuses 'n3 runs a release that ignores rules' n1 ssi-run --name x --apart g sleep 1000
refuses 'n3 runs a release that ignores rules' n1 netctl rules late --move never
on n1 netctl set balance on

step "a drain uses the released node, and the released node drains"
on n1 netctl drain n2
runs_on late n3
on n1 netctl resume n2
no_moves n3
on n3 netctl drain
runs_on late n2
on n3 netctl resume

step "after the last upgrade, an application that release 0.1 started accepts rules"
upgrade n3
on n3 netctl rules early --nodes n1,n3
no_moves
on n3 netctl migrate early auto | has 'migrated to n3'
assert_eq "$(get n1 'rules early' '.[0].nodes')" n1,n3
