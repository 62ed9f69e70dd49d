# SPDX-License-Identifier: GPL-2.0
# Unit tests. Each component lists its tests in a separate makefile fragment.
include $(sort $(wildcard tests/unit/mk/*.mk))
UNIT_TESTS += tests/unit/arrows.sh tests/unit/runner.sh
$(call gtest,procfs_test,tests/unit/lib/procfs_test.cc,)
$(call gtest,free_memory_test,tests/unit/lib/free_memory_test.cc,)

# Optimization doubles the time to compile a test, which only the tests that search or simulate regain when they run.
SEARCHING_TESTS := %/data_model_test.cc %/data_blocks_test.cc %/group_test.cc %/kddm_sim_test.cc %/plan_test.cc %/services_test.cc \
	%/streams_test.cc %/steer_test.cc %/steer_bpf_test.cc %/steer_vectors.cc tests/unit/cluster/simulation/%
$(O)/asan/tests/unit/%.o: TEST_OPTIMIZE = $(if $(filter $(SEARCHING_TESTS),$<),,-O0)
