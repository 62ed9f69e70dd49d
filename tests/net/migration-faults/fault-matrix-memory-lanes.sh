#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Runs fault-matrix-memory.sh with four lanes instead of one.
MEMORY_LANES=4 exec "${TEST_TOP:?}/tests/net/migration-faults/fault-matrix-memory.sh"
