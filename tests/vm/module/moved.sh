#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# parts
# reuses: moved
# Tests the migration of TCP connections by ssi_core, with the tests from tests/net, which otherwise use CRIU for
# connections. This kernel handles the receive window of a full buffer differently, so that case also runs with CRIU.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
parts migration/basic connections/{socket-options,closed-connections,queued-data,self-connected,zero-window} \
	relay-inet/tcp-states criu/connections/zero-window
tmpdir

went_by() { has -i "by $1\|_by\": *\"$1" <"$TMP/out"; }

# run_moved TEST METHOD OTHER: runs TEST and checks that all its migrations used METHOD for their connections.
run_moved()
{
	step "run $1 with connections migrated by $2"
	install_on client count-client
	FULL='' "$TEST_TOP/tests/net/$1.sh" | tee "$TMP/out"
	went_by "$2" || fail "$1: no connection was migrated by $2"
	! went_by "$3" || fail "$1: a connection was migrated by $3"
}

for test in "${PARTS[@]}"; do
	case $test in
	criu/*)
		reuse_cluster 3 'connections = criu' n1 n2 n3
		run_moved "${test#criu/}" criu ssi_core
		;;
	relay-inet/*) # this test configures netd before it forms a cluster
		fresh_nodes 3
		run_moved "$test" ssi_core criu
		;;
	*)
		reuse_cluster 3
		run_moved "$test" ssi_core criu
		;;
	esac
done
