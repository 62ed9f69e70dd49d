#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies --no-vote beside release 0.1, whose leader would give such a node a vote.
. "${TEST_TOP:?}/tests/net/lib.sh"
export STAGE=$TEST_O/release-0.1/build/stage
[ -x "$STAGE/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up 4
cluster_form 2
tmpdir

upgrade()
{
	local root
	root=/proc/$(cat "$NETDIR/holder")/root
	(cd "$TEST_TOP" && scripts/install install "$TEST_O/manifest" "$root/proc/$(cat "$root/mnt/$1/init")/root")
	cluster netd "$1" stop
	cluster netd "$1" start
}
join() { on n1 netctl token | on "$1" netctl join "$2" --token-file - "${@:3}"; }
refused_by() { ! join n3 "$1" --no-vote 2>"$TMP/err" && grep "$2 runs a release that ignores --no-vote" "$TMP/err"; }
voters_are() { wait_get n4 nodes '[.[] | select(.role == "voter") | .node] | join(" ")' "$1" 20; }

step "the join is refused through a released node, and through another node while a released one is up"
upgrade n1
upgrade n3
wait_for "a refusal" 10 refused_by 10.77.0.2 10.77.0.2:7946
wait_for "a refusal" 10 refused_by 10.77.0.1 n2
assert_eq "$(get n1 nodes length)" 2 "nodes after the refusals"

step "the join succeeds after the upgrade, and a released node that joins later shares the cluster"
upgrade n2
wait_for "the join" 10 join n3 10.77.0.1 --no-vote
join n4 10.77.0.1
voters_are "n1 n2 n4"
wait_get n4 nodes '.[] | select(.node == "n3") | "\(.state) \(.role)"' "up standby"

step "a vote that a released leader has given is withdrawn by the next leader"
# n2 misses an entry, so only n4 can win an election between the two.
cluster netd n2 stop
wait_for "a commit" 10 on n4 netctl set nodes_min 2
cluster kill n1
cluster netd n2 start
wait_get n4 status '.[0].leader' n4 20
voters_are "n2 n3 n4"
upgrade n4
cluster start n1
upgrade n1
voters_are "n1 n2 n4"
