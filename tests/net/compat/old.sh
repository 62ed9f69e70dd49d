#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# timeout: 3700
# Runs each test of commands, services, jobs, exec and the supervisor from the earlier releases against this installation.
# A test that several releases have unchanged runs only for the newest one.
. "${TEST_TOP:?}/tests/net/support/compat/lib.sh"
names=("${PART:-?}")
[ "${names[0]}" != '?' ] || mapfile -t names < <(old_tests cli services jobs exec supervisor)
parts "${names[@]}"

for part in "${PARTS[@]}"; do
	run_old_test "$part" nsrun count-client count-server held supervisor-call
done
