# SPDX-License-Identifier: GPL-2.0
$(call gtest,objects_test,tests/unit/cluster/engine/objects_test.cc userland/netd/tables/records/objects.c $(wildcard userland/netd/tables/records/*_table.c) \
	userland/netd/tables/records/data_record.c userland/netd/tables/engine/nodes.c \
	$(wildcard userland/netd/tables/engine/kddm.c userland/netd/tables/engine/kddm_fsm.c userland/netd/tables/engine/kddm_op.c \
	userland/netd/tables/engine/kddm_set.c userland/netd/tables/engine/kddm_snapshot.c),$(O)/asan/ssi.a -ljansson)
