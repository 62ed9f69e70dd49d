#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# nodes: 1
# Tests the export and import of TCP connections by the ssi_core module, between processes in a single
# guest.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
share=$VMDIR/share
cluster_up 1
cp "$TEST_O/tests/conn_test" "$share/"
at_exit "rm -f '$share/conn_test'"

step "transfer connections between processes"
on client modprobe ssi_core
on client env CONN_ROUNDS="$(by_size 5 200 200)" /share/conn_test --gtest_filter="${CONN_FILTER:--*TheLargest*}"

full || exit 0
step "transfer the largest allowed queue, on a guest with more memory"
on n1 modprobe ssi_core
on n1 /share/conn_test --gtest_filter='*TheLargest*'
