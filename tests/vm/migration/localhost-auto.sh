#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Verifies the default setting `streams auto` on Debian's kernel, with the modules and the BPF LSM. The test needs nodes
# that have never started ssi-streams, so it cannot reuse guests.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
FULL='' "$TEST_TOP/tests/net/streams/auto.sh"
