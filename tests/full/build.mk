# SPDX-License-Identifier: GPL-2.0
# Long-running tests. The simulation is seeded and resumes after an interruption.
FULL_TESTS += $(addprefix tests/full/,cloud-kernel.sh headers.sh simulation.sh)
FULL_UNIT_TESTS += $(O)/tests/kddm_cluster_test
FULL_FUZZ_TESTS += tests/fuzz/run.sh
