#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 150
# A node that returns to the previous release is either a full member or refused, and all reports say which.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
need_release released
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 4000

n3_is() { wait_get n1 nodes '.[] | select(.node == "n3") | "\(.level) \(.state) \(.refused)"' "$1" 30; }
downgrade()
{
	install_release n3 released
	cluster netd n3 stop
	cluster netd n3 start
}
# is_refused CAUSE
is_refused()
{
	local node
	for node in n1 n2; do
		wait_get $node status '.[0] | "\(.nodes_up) \(.voters_up) \(.healthy)"' '2 2 false' 20
		on $node netctl status | has "n3 is refused, because its release is too old: $1.*upgrade"
	done
	on n2 netctl nodes | has '^n3 .* refused'
	on n2 curl -fsS http://127.0.0.1:9478/metrics >"$TMP/metrics"
	assert has '^netssi_voters_up 2$' "$TMP/metrics"
	assert has '^netssi_nodes_refused 1$' "$TMP/metrics"
	assert has '^netssi_one_death_from_loss 1$' "$TMP/metrics"
	n3_is '4 dead true'
	assert_fails 3 on n3 netctl status --check
}

step "a node that knows the whole state counts and votes"
on n1 netctl service add cache --nodes n1,n2 --node n1 --shadow 1s -- sleep 1d
upgrade n3 released
n3_is '4 up false'
on n2 sh -c 'echo "metrics = 127.0.0.1:9478" >>/etc/netssi/netd.conf'
cluster netd n2 stop
on n1 netctl set notice_ms 900
cluster netd n2 start
upgrade n3

step "an option of this release excludes the node until the option is removed"
on n1 netctl service set cache --health true --health-action withhold
downgrade
is_refused 'service cache has the option --health-action'
on n1 netctl service set cache --unset health-action
n3_is '4 up false'
upgrade n3

step "a table of this release excludes the node"
on n1 netctl service add spare --node n3 -- sleep 1d
cluster kill n3
wait_get n1 sets '.[] | select(.set == "successors").objects > 0' true 30
cluster start n3
n3_is '5 up false'
downgrade
is_refused 'the cluster uses the table .successors'

step "the node returns with this release"
upgrade n3
n3_is '5 up false'
wait_get n2 status '.[0] | "\(.voters_up) \(.healthy)"' '3 true' 30
