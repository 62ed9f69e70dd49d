# SPDX-License-Identifier: GPL-2.0
# Unit tests. Each component lists its tests in a separate makefile fragment.
include $(sort $(wildcard tests/unit/mk/*.mk))
UNIT_TESTS += tests/unit/arrows.sh tests/unit/runner.sh
$(call gtest,procfs_test,tests/unit/lib/procfs_test.cc,)
$(call gtest,free_memory_test,tests/unit/lib/free_memory_test.cc,)
