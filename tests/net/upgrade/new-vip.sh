#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 150
# COMPAT(0.6): such a node publishes every application on every VIP, so a mixed cluster refuses a VIP that would do so.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
PUBLIC=10.77.0.101 SPARE=10.77.0.102
start_with_release released
cluster_up 2
cluster_form 2
long_lease
tmpdir
upgrade n2
vips_of_port() { wait_get n2 'ports :7000' 'map(.vip) | sort | join(" ")' "$*"; }

step "a VIP needs no option while nothing runs"
expose
on n1 netctl service add db --node n1 -- nc -lk 7000
vips_of_port $VIP

step "neither release publishes the service unasked"
assert_command 1 'run the command on an upgraded node' n1 netctl vip add $PUBLIC/24
assert_command 1 'would publish db.*upgrade all nodes first' n2 netctl vip add $PUBLIC/24
on n1 netctl vip add $VIP/24 --mode front
on n2 netctl vip add $SPARE/24 --publish-all
vips_of_port $VIP $SPARE

step "after the upgrade, the service keeps its VIPs under its old supervisor"
upgrade n1
despite 'older release' on n1 netctl vip add $PUBLIC/24
on n1 netctl migrate db n2
vips_of_port $VIP $SPARE
