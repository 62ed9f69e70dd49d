#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# parts
# Run the cluster simulation (tests/unit/cluster/simulation/kddm_world.h) with SCHEDULES random schedules (default 1000, or
# 5000 in soak), starting at seed SEED (default 1000). A part is a range of seeds.
. "${TEST_TOP:?}/tests/lib.sh"
first=${SEED:-1000}
last=$((first + ${SCHEDULES:-$(by_size 1000 1000 5000)} - 1))
BATCH=250 # RandomSchedules asserts that every kind of fault occurs only in a run of more than 100 seeds.

ranges=()
for ((seed = first; seed <= last; seed += BATCH)); do
	ranges+=("$seed-$((seed + BATCH <= last ? seed + BATCH - 1 : last))")
done
parts "${ranges[@]}"
for range in "${PARTS[@]}"; do
	WORLD_SEEDS=$range "$TEST_O/tests/kddm_world_test" --gtest_filter='*RandomSchedules'
done
