#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the data directories and links of release 0.2 are adopted when all nodes are upgraded, and that
# the directories then migrate in a cluster with a node of the previous release.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/data.sh"
start_with_release release-0.2
need_release released
cluster_up
cluster_vip
long_lease
tmpdir

# travel NAME NODE...: create /srv/NAME on n1, and migrate it along the nodes, each of which signs its copy.
travel()
{
	local node
	D=/srv/$1
	on n1 sh -c "mkdir $D; hostname >$D/file"
	start n1 "$1"
	for node in "${@:2}"; do
		on n1 netctl migrate "$1" "$node"
		on "$node" sh -c "hostname >$D/file"
	done
}

step "release 0.2 leaves chains of links"
travel running n2 n3
travel stopped n2 n3
stop stopped
travel packaged n2
stop packaged
on n3 mkdir /srv/packaged
travel lost n3
stop lost
travel unmoved

step "the directories of running applications are adopted with their old copies"
upgrade_together n1 n2 n3
D=/srv/running wait_copies "n1 old 1, n2 old 2, n3 current 3"
D=/srv/unmoved wait_copies "n1 current 1"
for app in running unmoved; do
	on n1 netctl migrate $app n2
	stop $app
done
assert_eq "$(D=/srv/running content n3 running) $(D=/srv/unmoved content n3 unmoved)" "n2 n3 n2 n1"

step "a start follows the whole chain of a stopped application"
D=/srv/stopped
assert_eq "$(content n1 stopped)" "n3 n3"
wait_copies "n1 old 1, n2 old 2, n3 current 3"

step "a node's own directory is not taken for one that has migrated elsewhere"
D=/srv/packaged
for change in rmdir mkdir; do
	on n3 $change $D
	assert_command 125 'no record of the owner.*migrated to n2' n3 ssi-run --name packaged --data $D true
	ended packaged n3
done
assert_eq "$(content n1 packaged) $(content n3 packaged)" "n2 n2 n2 n2"

step "the previous release and this one share the records"
upgrade n2 released
travel mixed n2 n3 n1 n2
stop mixed
for node in n1 n2; do
	assert_eq "$(content $node mixed)" "n2 n2"
done
assert_eq "$(D=/srv/stopped content n2 stopped)" "n3 n3"
upgrade n2

step "a link to a node that is lost can be reverted"
D=/srv/lost
on n1 netctl set lease_ms 2000
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 20
content n1 lost >"$TMP/out" &
waiting=$!
wait_copies "n1 old 1, n3 unreachable 2"
on n2 netctl data revert lost
wait $waiting
assert_eq "$(cat "$TMP/out")" "n1 n1"
