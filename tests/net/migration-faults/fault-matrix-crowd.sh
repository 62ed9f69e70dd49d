#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Runs the fault matrix with 1,000 connections, which take the fast path.
CROWD=1000 exec "${TEST_TOP:?}/tests/net/migration-faults/fault-matrix.sh"
