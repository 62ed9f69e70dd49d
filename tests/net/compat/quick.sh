#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# parts
# Runs one quick test of the oldest and of the newest earlier release against this installation, and checks that every waiver applies.
. "${TEST_TOP:?}/tests/net/support/compat/lib.sh"
parts 0.3/cli/json 0.5/cli/bad-input
tmpdir

for version in "${!RELEASE_OF[@]}"; do
	source=$TEST_O/${RELEASE_OF[$version]}
	[ -e "$source/Makefile" ] || skip "the git history, for the tests of release $version"
	mkdir -p "$TMP/$version/tests"
	cp -r "$source/tests/net" "$TMP/$version/tests"
	apply_waivers "$version" "$TMP/$version"
done

for part in "${PARTS[@]}"; do
	run_old_test "$part" nsrun
done
