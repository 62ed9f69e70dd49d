#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# reuses: pair
# Runs tests/net/state/attributes.sh on Debian's kernel and CRIU. The guests also have protection keys and Yama.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
for node in n1 n2; do on $node sysctl -qw kernel.yama.ptrace_scope=1 kernel.kptr_restrict=2; done
"$TEST_TOP/tests/net/state/attributes.sh"
