#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: client
# Tests the dip module without netd. Its verdicts are compared with those of dip_steer(), XDP and tc, on all
# test vectors and on PACKETS random packets (one million in soak). Further tests cover fragments,
# invalid requests, namespaces, and loading and unloading under traffic. FILTER is a Google Test filter.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$VMDIR/share/dip
mkdir -p "$share/tests/unit"
at_exit "rm -rf '$share'"
cp "$TEST_O/tests/dip_module_test" "$share/"
cp -r "$TEST_TOP/tests/unit/vectors" "$share/tests/unit/"
on client modprobe -a tun veth tcp_diag

# Run all tests in one process, because the verifier is slow to load the BPF programs.
packets=5000 kept_mb=4 tests='Verdicts.*'
if [ "${SLOW:-1}" != 1 ]; then
	kept_mb=0 # otherwise ASan allocates memory during fault injection
	tests='-*.NoMarkGoesIntoATunnel' # the debug kernel has no tc classifiers
	on client sh -c 'mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
		cd /sys/kernel/debug; for f in failslab fail_page_alloc; do echo 0 >$f/verbose; echo N >$f/ignore-gfp-wait; done'
elif full; then
	packets=$(by_size 0 100000 1000000) tests='-*.NoMemory'
fi
step "verdict comparison and module-specific tests"
# Limit ASan's quarantine of freed memory, because the guest has little RAM.
on client env ASAN_OPTIONS=quarantine_size_mb=$kept_mb:allocator_may_return_null=1 TEST_TOP=/share/dip DIP_MODULE=1 PACKETS="${PACKETS:-$packets}" SEED="${SEED:-2026}" /share/dip/dip_module_test \
	--gtest_filter="${FILTER:-$tests}"

step "the module can be unloaded afterwards"
on client rmmod dip
