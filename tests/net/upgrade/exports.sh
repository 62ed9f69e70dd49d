#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 150
# In a mixed cluster, each node accepts the export of the other. So does a new cluster of either release.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir

export_to() { on "$1" netctl export --secrets >"$NETDIR/share/$2"; }
# start_over RELEASE: replaces the cluster with an empty one.
start_over()
{
	local node name
	for name in $(get n1 services '.[].service'); do on n1 netctl service del "$name"; done
	on n2 netctl leave
	on n1 netctl leave --force
	for node in n1 n2; do
		install_release $node "$1"
		cluster netd $node stop
		cluster netd $node start
	done
	cluster_form 2
}

on n1 netctl service add db --node n1 --env WORD='a b' -- sleep 1d
on n1 netctl rules db --move manual --nodes n1,n2
upgrade n2
on n2 mkdir /srv/store
on n2 netctl set notice_ms 900
on n2 netctl port add :7000-7002 node n1
on n2 netctl port add :7100 node n2 --share --weight 5
on n2 netctl service add store --node n2 --data /srv/store --stop-timeout=20 --checkpoint no --health true --shadow 5s -- sleep 1d
on n2 netctl service add idle --stopped --share --instances 2 --drain-timeout 3s -- sleep 1d

step "both nodes write the same file, which changes nothing"
export_to n1 old
export_to n2 new
assert diff "$NETDIR/share/old" "$NETDIR/share/new"
for node in n1 n2; do assert_eq "$(on $node netctl apply /share/new)" unchanged; done

for release in released current; do
	step "a new cluster of the $release version gets the same configuration"
	start_over $release
	on n1 netctl apply /share/new
	export_to n1 again
	# This release has a service's rules only in its definition.
	[ $release = released ] ||
		sed -Ei 's/(--resolved home=n1) --resolved move=(\S+) --resolved nodes=(\S+)/--move \2 --nodes \3 \1/' "$NETDIR/share/new"
	assert diff <(sort "$NETDIR/share/new") <(sed -E 's/ --resolved hostname=\S+//' "$NETDIR/share/again" | sort)
done
