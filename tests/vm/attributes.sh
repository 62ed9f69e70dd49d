#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Runs tests/net/state/attributes.sh on Debian's kernel and CRIU. The guests also have protection keys.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/lib.sh"
NETDIR=$VMDIR
rm -rf "$NETDIR"/share/{*.ask,*.said,saved}
CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/state/attributes.sh"
