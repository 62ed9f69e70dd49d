#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Runs memory-faults.sh with four lanes instead of one.
MEMORY_LANES=4 exec "${TEST_TOP:?}/tests/net/memory/memory-faults.sh"
