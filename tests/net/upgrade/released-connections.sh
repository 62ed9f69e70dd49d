#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that many connections migrate to and from the previous release and its supervisors, without a pre-copy.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/precopy.sh"
start_with_release released
cluster_up 2
cluster_vip 2
tmpdir
precopy_begin

# migrate NODE EXPECTS-PRECOPY
migrate()
{
	on n2 netctl migrate "$APP" "$1" -j >"$TMP/result"
	assert_eq "$(jq -c ".[0] | [.fast_sockets >= $IDLE - 1, .precopied_sockets > 0]" "$TMP/result")" "[true,$2]"
	check_clients
}

step "one node has the previous release"
upgrade n2
migrate n2 false
migrate n1 false
step "only the supervisor has it"
upgrade n1
migrate n2 false
step "nothing has it"
migrate n1 true
