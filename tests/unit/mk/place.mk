# SPDX-License-Identifier: GPL-2.0
$(call gtest,plan_test,tests/unit/netd/plan_test.cc userland/netd/placement/planner/plan.c,-ljansson)
