#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an upgraded node keeps the data of an application private that the previous release has started.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
tmpdir
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
on n1 sh -c 'mkdir -p /srv/private/db /srv/public/db; chmod 700 /srv/private'
for name in private public; do
	on n1 ssi-run --detach --name $name --data /srv/$name/db sleep 1000
done

step "a node of the previous release must already have the private parent"
upgrade n1
assert_command 1 '/srv/private.*keeps the application.s data private' n1 netctl migrate private n2
on n1 netctl migrate public n2
on n1 netctl migrate public n1

step "an upgraded node creates it"
upgrade n2
on n1 netctl migrate private n2
assert_eq "$(on n2 stat -c %a /srv/private)" 700
