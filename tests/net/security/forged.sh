#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# The tunnel admits only members, and accept_local admits no other host.
. "${TEST_TOP:?}/tests/net/support/outsiders/forged.sh"
cluster_up
cluster_form
long_lease
on n1 netctl vip add $VIP/24 --mode tunnel
forged_listen
forged_steps

step "a restart of netd keeps the token, and a removed node's token is refused"
token=$(token_of n3)
restart_netd n3
forge client tunnel member "$token" "$(mac_of n2)" $VIP 7000 10.77.0.2
only_arrived member
on n3 netctl leave
wait_get n2 nodes 'map(select(.state == "up")) | length' 2
forge client tunnel removed "$token" "$(mac_of n2)" $VIP 7000 10.77.0.2
forge client tunnel removed-mac "$(mac_of n3)" "$(mac_of n2)" $VIP 7000 10.77.0.2
only_arrived ''
