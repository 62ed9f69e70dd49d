#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: client
# guests: left as they came
# TCP between two programs of one machine, past the network stack: a program cannot tell it from TCP, and no byte is lost.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
same_share
on client modprobe dynstream

step "the same answers"
on client /share/same ask 127.0.0.1
if full; then
	on client /share/same ask ::1
	on client /share/same ask ::ffff:127.0.0.1
	step "with busy polling"
	on client /share/same ask 127.0.0.1 200
fi

step "both ends write, check and close at once; the module is in use"
on client /share/same stress 3 "${STRESS_SECONDS:-$((5 * ${SLOW:-1}))}" sh -c 'rmmod dynstream 2>&1 | grep "is in use"'

if full; then
	step "the same answers under load, which another network namespace has and counts"
	apart client '/share/same stress 2 10 touch /tmp/load; while [ -e /tmp/load ]; do /share/same stress 2 10; done' &
	LOAD=$!
	wait_for "the load" 20 on client test -e /tmp/load
	on client /share/same ask 127.0.0.1
	on client rm /tmp/load
	wait $LOAD
fi
wait_for "the module goes" 20 unloaded client
