#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# nodes: client
# Builds the modules without warnings for the newest kernel from Debian backports, and runs the tests of dynstream and
# dip on it. `make soak` runs more of those tests, and SUITES="same/same ..." selects them.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/vm/systems/backport.sh"
fetch_kernel
version=$(ls "$BACKPORT/usr/lib/modules")
ours=$BACKPORT/usr/lib/modules/$version/updates
forget_modules() { rm -rf "$ours" && depmod -b "$BACKPORT/usr" "$version"; }
mkdir -p "$ours"
at_exit forget_modules
KEEP=$ours "$TEST_TOP/tests/full/headers.sh"
depmod -b "$BACKPORT/usr" "$version"
cluster kill client
LAYER=$BACKPORT cluster start client
assert_eq "$(on client uname -r)" "$version"
# netd enables the TCP bypass only up to this series, which must therefore be the one that is tested here.
tested=$(sed -n 's/^#define KERNEL_NEWEST_TESTED "\(.*\)".*/\1/p' "$TEST_TOP/userland/lib/kernel/tested_kernel.h")
printf '%s\n' "$tested" "$version" | sort -C -V || fail "KERNEL_NEWEST_TESTED is $tested, but the tests run on $version"

main='same/same carrier/carrier dip/dip'
for test in ${SUITES:-$(by_size "$main" "$main" "$main same/same-waitall same/same-trouble dip/dip-target")}; do
	step "$test on $version"
	PACKETS=20000 "$TEST_TOP/tests/vm/$test.sh"
done
