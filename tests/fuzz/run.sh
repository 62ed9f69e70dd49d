#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 100000
# Run each fuzzer for FUZZ_SECONDS (default 1, or 60 in check-full), starting from the inputs in
# tests/fuzz/corpus. New inputs are kept in build/fuzz/corpus. FUZZ_SEED sets the random seed (default 1; 0
# picks a new one for each run). A failing input is saved in build/fuzz and its name is printed.
. "${TEST_TOP:?}/tests/lib.sh"
seconds=${FUZZ_SECONDS:-$(full && echo 60 || echo 1)}
for fuzzer in "$TEST_TOP"/tests/fuzz/*.c; do
	name=$(basename "$fuzzer" .c)
	learnt=$TEST_O/fuzz/corpus/$name
	mkdir -p "$learnt"
	step "$name"
	"$TEST_O/fuzz/$name" -max_total_time="$seconds" -seed="${FUZZ_SEED:-1}" -max_len=65536 -timeout=10 -rss_limit_mb=1024 \
		-artifact_prefix="$TEST_O/fuzz/$name-" -print_final_stats=1 -verbosity=0 \
		"$learnt" "$TEST_TOP/tests/fuzz/corpus/$name" 2>&1 | tail -n 60 ||
		fail "fuzzer $name found a bug; the input is in $TEST_O/fuzz/$name-*"
done
