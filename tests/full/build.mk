# SPDX-License-Identifier: GPL-2.0
# Long-running tests. The simulation is seeded and resumes after an interruption.
FULL_TESTS += $(addprefix tests/full/,headers.sh simulation.sh)
# Tests that run at a larger size under `check-full` (FULL=1, see tests/lib.sh).
# Tests that are too slow for `check`.
# Long-lived client connections must survive every kind of cluster change.
# Tests that install extra packages.
FULL_FUZZ_TESTS += tests/fuzz/run.sh
