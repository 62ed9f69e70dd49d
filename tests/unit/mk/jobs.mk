# SPDX-License-Identifier: GPL-2.0
$(call gtest,queue_test,tests/unit/netd/queue_test.cc userland/netd/placement/jobs/queue.c userland/netd/placement/planner/plan.c \
	userland/netd/placement/jobs/backlog.c,-ljansson)
