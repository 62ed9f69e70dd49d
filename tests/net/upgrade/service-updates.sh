#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# A supervisor of release 0.4 cannot apply new options. Its instance migrates to get another one, or else restarts, and
# every forecast says which. A node or supervisor of the previous release applies the options in place.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.4
cluster_up
cluster_vip
long_lease
tmpdir

# add NAME OPTION...: a service that counts its starts.
add() { on n1 netctl service add "$@" -- sh -c "echo >>/share/$1; exec sleep 1d"; }
starts() { wc -l <"$NETDIR/share/$1"; }
where() { get n1 "service show $1" '.[0].nodes | sort | join(" ")'; }
# change NAME OPTION...: prints whether a restart was announced, and the number of starts.
change()
{
	local announced
	announced=$(get n1 "service set $* --dry-run" '.[0].restart')
	assert_eq "$(get n1 "service set $*" '.[0].restart')" "$announced"
	echo "$announced $(starts "$1")"
}

for name in guarded filed; do add $name --node n1 --nodes n1,n2; done
add pinned --nodes n1
add blocked --node n1 --move never
add on-old --node n3
add pair --share --instances 2 --min-healthy 0 --node n1
upgrade_to_previous release-0.4 n1 n2
add visitor --node n1
on n1 netctl migrate visitor n3
upgrade n3 released
upgrade n1

step "a node of the previous release restarts the instance, also one that a newer node has started"
assert_eq "$(change on-old --stop-timeout 5s)" 'true 2'
assert_eq "$(change on-old --stop-timeout 6s)" 'false 2'
on n1 netctl service set visitor --stop-timeout 5s --dry-run | has 'visitor has a supervisor .* has yet to be upgraded'

step "an upgraded node migrates the instance, also to a node of the previous release"
assert_eq "$(change guarded --shadow 1s) $(where guarded)" 'false 1 n2'
wait_get n1 'service show guarded' '.[0].shadow.state' usable 30
assert_eq "$(change guarded --stop-timeout 5s) $(where guarded)" 'false 1 n2'

step "an instance that cannot migrate restarts, but not for a shadow"
assert_eq "$(change pinned --stop-timeout 5s)" 'true 2'
assert_eq "$(change pinned --stop-timeout 6s)" 'false 2'
assert_command 1 'would discard the memory.*move never.*service restart blocked' n1 netctl service set blocked --shadow 1s
assert_eq "$(starts blocked)" 1

step "a command file and a rollback have the same forecast"
on n1 netctl export | sed -n 's/^netctl service add filed /&--stop-timeout 50 /p' >"$NETDIR/share/file"
on n1 netctl apply --dry-run /share/file >"$TMP/plan"
assert has 'needs no restart' "$TMP/plan"
assert has 'filed migrates to another node' "$TMP/plan"
on n1 netctl apply /share/file
wait_get n1 'service show filed' '.[0] | "\(.state) \(.nodes[0])"' 'running n2'
assert_eq "$(get n1 'service rollback filed' '.[0].restart') $(starts filed)" 'false 1'

step "an option of this release waits for all nodes"
assert_command 1 'n2, n3 before .* --health-action' n1 netctl service set guarded --health true --health-action withhold
assert_fails 125 on n1 ssi-run --health true --health-action withhold true

step "backends take turns on the only free node"
for node in n2 n3; do upgrade $node; done
assert_eq "$(change pair --stop-timeout 5s)" 'false 2'
assert_eq "$(change visitor --stop-timeout 5s)" 'false 1'
assert test "$(where visitor)" != n3

step "a supervisor of the previous release is replaced only for such an option"
assert_eq "$(change filed --health true) $(where filed)" 'false 1 n2'
assert_eq "$(change filed --health-action withhold) $(where filed)" 'false 1 n1'
