#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# This release and the previous one keep shadows of each other's services.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
tmpdir
cluster_up 2
cluster_vip 2
long_lease
upgrade n1
has_shadow_on() { wait_get n1 "apps $1" '.[0].shadow | "\(.state) \(.node)"' "usable $2" 20; }

on n1 netctl service add new --node n1 -- sleep 1d
on n1 netctl service set new --shadow 1s
on n1 netctl service add old --node n2 --shadow 1s -- sleep 1d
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
