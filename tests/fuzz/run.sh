#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 100000
# parts
# Run each fuzzer for FUZZ_SECONDS (default 1, 10 in check-full and 60 in soak), starting from the inputs in
# tests/fuzz/corpus. New inputs are kept in build/fuzz/corpus. FUZZ_SEED sets the random seed (default 1; 0
# picks a new one for each run). A failing input is saved in build/fuzz and its name is printed.
. "${TEST_TOP:?}/tests/lib.sh"
# shellcheck disable=SC2046
parts $(basename -s .c "$TEST_TOP"/tests/fuzz/*/*.c)
seconds=${FUZZ_SECONDS:-$(by_size 1 10 60)}
# libFuzzer exceeds its time limit by a second, so the short run also ends after a number of inputs.
runs=-1
[ -n "${FUZZ_SECONDS-}" ] || full || runs=10000
for name in "${PARTS[@]}"; do
	learnt=$TEST_O/fuzz/corpus/$name
	mkdir -p "$learnt"
	step "$name"
	"$TEST_O/fuzz/$name" -max_total_time="$seconds" -runs=$runs -seed="${FUZZ_SEED:-1}" -max_len=65536 -timeout=10 -rss_limit_mb=1024 \
		-artifact_prefix="$TEST_O/fuzz/$name-" -print_final_stats=1 -verbosity=0 \
		"$learnt" "$TEST_TOP/tests/fuzz/corpus/$name" 2>&1 | tail -n 60 ||
		fail "fuzzer $name found a bug; the input is in $TEST_O/fuzz/$name-*"
done
