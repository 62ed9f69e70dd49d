#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# timeout: 3700
# Runs each test of commands, services, jobs, exec and the supervisor from the earlier releases against this installation.
. "${TEST_TOP:?}/tests/net/support/compat/lib.sh"
mapfile -t names < <(old_tests cli services jobs exec supervisor)
parts "${names[@]}"

for part in "${PARTS[@]}"; do
	run_old_test "$part" nsrun count-client count-server held supervisor-call
done
