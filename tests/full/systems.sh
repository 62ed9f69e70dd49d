#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# parts
# Runs a selection of the namespace tests with the bundle on Debian 12 and on Debian unstable.
# `make check-net SYSTEM=bookworm` runs those of `make check` that apply there.
. "${TEST_TOP:?}/tests/lib.sh"
parts bookworm sid
tests=(balancing/basic checkpoint/basic exec/basic images/basic migration/basic connections/fast-path services/units
	data/data-directory state/table relay-inet/tcp relay-unix/unix vip/basic)
tests=("${tests[@]/#/tests/net/}")
cd "$TEST_TOP" || exit
for suite in "${PARTS[@]}"; do
	FULL='' LANES=1 tests/system "$suite" tests/run --log "$TEST_O/on-$suite/log" net "${tests[@]/%/.sh}"
done
