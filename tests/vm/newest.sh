#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# nodes: client
# Runs the tests of the dynstream and dip modules on the newest kernel from Debian backports.
# SUITES="same/same ..." selects a subset.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/vm/backport.sh"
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

for test in ${SUITES:-same/same same/same-waitall same/same-trouble carrier/carrier dip/dip dip/dip-target}; do
	step "$test on $version"
	PACKETS=20000 "$TEST_TOP/tests/vm/$test.sh"
done
