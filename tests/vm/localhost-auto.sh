#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Verifies the default setting `streams auto` on Debian's kernel, with the modules and the BPF LSM.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
export NETDIR=$VMDIR
FULL='' CLUSTER=$CLUSTER "$TEST_TOP/tests/net/streams/auto.sh"
