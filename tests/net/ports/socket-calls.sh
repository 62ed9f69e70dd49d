#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verify that socket calls of two programs on different nodes behave as they would on a single host, except
# for the differences listed in the manual.
. "${TEST_TOP:?}/tests/net/support/calls.sh"
cluster_up 2
cluster_vip 2
tmpdir
on n1 netctl vip add $VIP6/64
cp "$TEST_O/bin/socket-calls" "$NETDIR/share/"
calls_compare asynchronous /share/socket-calls
