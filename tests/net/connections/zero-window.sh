#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a connection on which neither end reads is migrated with all its queued data.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/zero_window.sh"
cluster_up
cluster_vip
tmpdir
full_begin n1
full_move n2 n3
