# SPDX-License-Identifier: GPL-2.0
$(call gtest,queue_test,tests/unit/netd/queue_test.cc userland/netd/place/queue.c userland/netd/place/plan.c \
	userland/netd/place/backlog.c,-ljansson)
