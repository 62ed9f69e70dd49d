#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 1
# guests: left as they came
# The module dip by itself: its verdicts beside those of the C function, XDP and tc, on all vectors and on random packets (PACKETS;
# a million in full size); fragments, wrong requests, namespaces, and how it comes and goes under traffic.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=${VMDIR:-$TEST_O/vm}/share/dip
mkdir -p "$share/tests/unit"
at_exit "rm -rf '$share'"
cp "$TEST_O"/tests/dip_{verdicts,module}_test "$share/"
cp -r "$TEST_TOP/tests/unit/vectors" "$share/tests/unit/"
run() { on client env TEST_TOP=/share/dip DIP_MODULE=1 "$@"; }
on client modprobe -a tun veth

step "the same verdicts"
packets=5000
! full || [ "${SLOW:-1}" != 1 ] || packets=1000000
run PACKETS="${PACKETS:-$packets}" SEED="${SEED:-2026}" /share/dip/dip_verdicts_test

if full || [ "${SLOW:-1}" != 1 ]; then
	step "what only the module has"
	run /share/dip/dip_module_test --gtest_filter=-*.NoMemory
fi
if [ "${SLOW:-1}" != 1 ]; then
	step "no memory"
	on client sh -c 'mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
		cd /sys/kernel/debug; for f in failslab fail_page_alloc; do echo 0 >$f/verbose; echo N >$f/ignore-gfp-wait; done'
	run /share/dip/dip_module_test --gtest_filter=*.NoMemory
fi

step "nothing holds it"
on client rmmod dip
