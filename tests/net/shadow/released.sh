#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# This release and the previous one keep shadows of each other's services.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
tmpdir
cluster_up
cluster_vip
long_lease
upgrade n1
upgrade n3
has_shadow_on() { wait_get n1 "apps $1" '.[0].shadow | "\(.state) \(.node)"' "usable $2" 20; }

on n1 netctl service add new --nodes n1,n2 --node n1 -- sleep 1d
on n1 netctl service set new --shadow 1s
for service in old:1s often:1s rarely:1h; do
	on n1 netctl service add ${service%:*} --nodes n1,n2 --node n2 --shadow ${service#*:} -- sleep 1d
done
has_shadow_on new n2
has_shadow_on old n1

step "migrations between the releases do not use the shadow"
for node in n2 n1; do
	assert_eq "$(get n1 "migrate new $node" '.[0].uses_shadow')" null
	has_shadow_on new "$([ $node = n1 ] && echo n2 || echo n1)"
done

step "both services have shadows after the upgrade"
upgrade n2
has_shadow_on new n2
has_shadow_on old n1

step "nor does a migration of a supervisor from before the upgrade"
assert_eq "$(get n1 'migrate old n1' '.[0].uses_shadow')" null

step "the shadows of such supervisors follow a package update on their node"
shadow_usable n1 rarely
on n1 netctl freeze rarely # otherwise the next round would follow at once
on n1 sh -ec 'cd /usr/lib/*-gnu; cp libc.so.6 new; echo >>new; mv new libc.so.6'
wait_get n1 'apps rarely' '.[0].shadow | .state == "unusable" and (.problem | test("libc.so.6 on n1"))' true 20
on n1 netctl thaw rarely
shadow_usable n1 rarely
shadow_current n1 often
shadow_current n1 often
on n1 netctl set lease_ms 2000
cluster kill n2
for service in rarely often; do
	wait_get n1 "history $service" 'map(select(.event == "failover"))[-1].detail // "" | test("resumed from")' true 30
done
