#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# The abbreviations and the overrides that release 0.6 has stored keep their effect during an upgrade, and then become
# options of the definition without a restart.
# COMPAT(0.6): a later release can no longer store them.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir

pids() { get n2 apps 'map("\(.app) \(.pid)") | sort | join(" ")'; }
has_options() { wait_get n2 "service show $1" '.[0].definition.options | join(" ")' "$2" 20; }
rules() { get n2 "rules $1" '.[0] | [.node, .nodes, .move, .checkpoint] | join("/")'; }
crash()
{
	local before
	before=$(get n2 "service show ${1%@*}" '.[0].restarts')
	on n2 netctl signal "$1" KILL
	wait_get n2 "service show ${1%@*}" ".[0] | .state == \"running\" and .restarts > $before" true 30
}

step "release 0.6 stores abbreviations and overrides"
on n1 netctl service add db --node n2 --stop-t 10 --mov manual -- sleep 1d
on n1 netctl service set db --stop-t=20
on n1 netctl rules db --move never --nodes n2
for name in alike unlike; do
	on n1 netctl service add $name --sh --instances 2 -- count-server $((7000 + ${#name}))
	on n1 netctl rules $name@n2 --checkpoint no
done
on n1 netctl rules alike@n1 --checkpoint no
on n1 netctl weight alike@n2 7
on n1 netctl export >"$NETDIR/share/old"
on n1 sh -c 'cp "$(command -v netctl)" /share/netctl-0.6'
sed -n '/ service add db/{s/--stop-t=/--stop-timeout=/; s/--mov /--move /; p}' "$NETDIR/share/old" >"$NETDIR/share/old-db" # it calls the new ssi-run

step "in a mixed cluster, the overrides keep their effect and the export is no change"
upgrade n2
crash db
assert_eq "$(rules db)" n2/n2/never/yes
has_options db '--move manual --stop-timeout=20'
assert_eq "$(on n2 netctl apply /share/old)" unchanged
assert_eq "$(on n2 /share/netctl-0.6 apply /share/old-db)" unchanged
on n1 ssi-run --det --na remote --node n2 -- sleep 1d

step "after the upgrade, the definitions have the overrides, and nothing has restarted"
before=$(pids)
upgrade n1
has_options db '--stop-timeout=20 --move never --nodes n2'
has_options alike '--share --checkpoint no'
assert_eq "$(get n2 'service show db' '.[0].resolved | keys | join(" ")')" 'home hostname'
on n1 netctl export >"$NETDIR/share/new"
assert_eq "$(on n1 netctl apply /share/new)" unchanged
on n1 sh -c 'grep -v alike /share/old | netctl apply -' | has -x unchanged
on n1 /share/netctl-0.6 apply /share/old-db
has_options db '--stop-timeout=20 --move never --nodes n2'
assert_eq "$(pids)" "$before"

step "a rollback keeps the rules, and they survive a crash, like what a single backend has"
on n1 netctl service rollback db
has_options db '--stop-timeout 10 --move never --nodes n2'
for app in db alike@n2 unlike@n2; do crash $app; done
assert_eq "$(rules db) $(rules unlike@n1) $(rules unlike@n2)" 'n2/n2/never/yes n1//auto/yes n2//auto/no'
assert_eq "$(get n1 'apps alike@n2' '.[0].weight')" 7
