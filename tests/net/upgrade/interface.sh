#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# This release has the previous one's commands, options, JSON fields, metrics and exit codes, except for the listed removals.
. "${TEST_TOP:?}/tests/lib.sh"
cd "$TEST_TOP/tests/fixtures" || exit
tmpdir
export LC_ALL=C

./interface "$TEST_TOP" "$TEST_O/bin" >"$TMP/current"
comm -23 interface.txt "$TMP/current" >"$TMP/removed"
sed '/^#/d; /^$/d' removed.txt | sort | diff - "$TMP/removed" ||
	fail "the names marked > have disappeared, and those marked < still exist; see tests/fixtures/README.md"
