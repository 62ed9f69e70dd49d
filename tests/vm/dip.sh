#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: client
# guests: left as they came
# The module dip by itself: its verdicts beside those of the C function, XDP and tc, on all vectors and on random packets (PACKETS;
# a million in full size); fragments, wrong requests, namespaces, and how it comes and goes under traffic. FILTER: as Google Test takes it.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=${VMDIR:-$TEST_O/vm}/share/dip
mkdir -p "$share/tests/unit"
at_exit "rm -rf '$share'"
cp "$TEST_O/tests/dip_module_test" "$share/"
cp -r "$TEST_TOP/tests/unit/vectors" "$share/tests/unit/"
on client modprobe -a tun veth

# In one call: the kernel takes its time to check the BPF programs.
packets=5000 kept_mb=4 tests='Verdicts.*'
if [ "${SLOW:-1}" != 1 ]; then
	kept_mb=0 # else the sanitizer asks for memory while allocations are made to fail
	tests='-*.NoMarkGoesIntoATunnel' # that kernel has no classifiers of tc
	on client sh -c 'mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
		cd /sys/kernel/debug; for f in failslab fail_page_alloc; do echo 0 >$f/verbose; echo N >$f/ignore-gfp-wait; done'
elif full; then
	packets=1000000 tests='-*.NoMemory'
fi
step "the same verdicts, and what only the module has"
# The sanitizer keeps freed memory, and the guest has little.
on client env ASAN_OPTIONS=quarantine_size_mb=$kept_mb:allocator_may_return_null=1 TEST_TOP=/share/dip DIP_MODULE=1 PACKETS="${PACKETS:-$packets}" SEED="${SEED:-2026}" /share/dip/dip_module_test \
	--gtest_filter="${FILTER:-$tests}"

step "nothing holds it"
on client rmmod dip
