#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: client
# Verifies that programs cannot distinguish the local TCP bypass from plain TCP, and that no data is lost.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
same_share
on client modprobe dynstream

step "the bypass and plain TCP give the same results"
on client /share/same ask 127.0.0.1
if full; then
	on client /share/same ask ::1
	on client /share/same ask ::ffff:127.0.0.1
	step "the results also match with busy polling"
	on client /share/same ask 127.0.0.1 200
fi

step "both ends write, verify and close concurrently; the module cannot be unloaded"
on client /share/same stress 3 "${STRESS_SECONDS:-$((5 * ${SLOW:-1}))}" sh -c 'rmmod dynstream 2>&1 | grep "is in use"'

if full; then
	step "the results also match under load from another network namespace"
	apart client '/share/same stress 2 10 touch /tmp/load; while [ -e /tmp/load ]; do /share/same stress 2 10; done' &
	LOAD=$!
	wait_for "the load" 20 on client test -e /tmp/load
	on client /share/same ask 127.0.0.1
	on client rm /tmp/load
	wait $LOAD
fi
wait_for "the module can be unloaded" 20 unloaded client
