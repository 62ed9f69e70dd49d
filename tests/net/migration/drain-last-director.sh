#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The director's role does not prevent a drain if no other node depends on it.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
cluster_up 2
cluster_vip 2
long_lease

step "all nodes can be drained"
on n1 netctl drain n2
on n1 netctl drain n1
assert_eq "$(front)" n1
assert refused 6379

step "the only node can be drained"
on n1 netctl resume n1
on n2 netctl leave
wait_get n1 nodes 'map(select(.state == "up")) | length' 1
on n1 netctl drain
