#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A service from the previous release keeps failing over without its undeclared files, until its definition changes.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
tmpdir
start_with_release released
cluster_up
cluster_vip
long_lease
for name in same changed; do
	on n1 netctl service add $name --node n3 -- sh -c "mkdir -p /srv/$name; echo text >/srv/$name/file; exec sleep 1d"
done
for node in n1 n2 n3; do upgrade $node; done
wait_get n1 nodes 'all(.level == 6)' true 20

step "the status names the services, and stays healthy"
for name in same changed; do
	assert status_matches n1 "release 0.6 has started service $name"
	on n1 netctl service restart $name
	wait_for "the note" 10 status_matches n1 "service $name has undeclared files in /srv/$name on n3, and would fail over"
done
wait_for "a healthy cluster" 20 on n1 netctl status --check

step "only the changed service waits"
on n1 netctl service set changed --stop-timeout 10s
on n1 netctl set lease_ms 3000
cluster kill n3
wait_get n1 services 'map(.state + " \(.nodes == ["n3"])") | join(",")' 'waiting false,running false' 30
