#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Runs the fault matrix with worker processes, which have connections and signal each other.
MEGABYTES=4 WORKERS=5 exec "${TEST_TOP:?}/tests/net/migration-faults/fault-matrix.sh"
