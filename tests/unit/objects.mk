# SPDX-License-Identifier: GPL-2.0
$(call gtest,objects_test,tests/unit/kddm/objects_test.cc userland/netd/sets/objects.c $(wildcard userland/netd/sets/*_table.c) \
	userland/netd/sets/data_record.c userland/netd/sets/nodes.c \
	$(wildcard userland/netd/sets/kddm.c userland/netd/sets/kddm_fsm.c userland/netd/sets/kddm_op.c \
	userland/netd/sets/kddm_set.c userland/netd/sets/kddm_snapshot.c),$(O)/asan/ssi.a -ljansson)
