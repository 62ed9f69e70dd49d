#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Runs the fault matrix with memory that takes the memory stream: 1 GB in `make soak`.
export MEGABYTES=32 MEMORY_LANES=${MEMORY_LANES:-1}
[ "${SOAK-}" != 1 ] || MEGABYTES=1024
exec "${TEST_TOP:?}/tests/net/migration-faults/fault-matrix.sh"
