#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Worker processes return to a running supervisor of an earlier release, whose CRIU loads the library of this release.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/workers.sh"
parts release-0.4 released
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
release=${PARTS[0]}
start_with_release "$release"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

KINDS=(plain memory stack files events signals attributes)

round_trip()
{
	for _ in there back; do
		migrate
		assert_eq "$(result '.workers | .why // .forked')" ${#KINDS[@]} "the number of workers"
		client check
	done
	assert_eq "$(on n1 pgrep -o -x ssi-run)" "$supervisor" "the supervisor"
}

# Only a supervisor in the foreground waits for its application to return.
workers_install
on n1 ssi-run --name workers python3 /share/workers.py 7000 </dev/null &
workers_connect
client open "${KINDS[@]}"
supervisor=$(on n1 pgrep -o -x ssi-run)
here=n1 there=n2
upgrade_to_previous "$release" n1 n2

step "the workers return from a node of the previous release"
upgrade n1
round_trip

step "the workers return from a node of this release"
upgrade n2
round_trip
