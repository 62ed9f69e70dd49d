#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# parts
# Runs one quick test of each earlier release against this installation, and checks that every waiver applies.
. "${TEST_TOP:?}/tests/net/support/compat/lib.sh"
parts 0.3/cli/json 0.4/cli/bad-input

for part in "${PARTS[@]}"; do
	run_old_test "$part" nsrun
done
