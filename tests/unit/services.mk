# SPDX-License-Identifier: GPL-2.0
$(call gtest,services_test,tests/unit/netd/services_test.cc userland/netd/services/instance_rules.c \
	userland/netd/sets/objects.c $(wildcard userland/netd/sets/*_table.c) userland/netd/sets/nodes.c \
	$(addprefix userland/netd/sets/,kddm.c kddm_fsm.c kddm_op.c kddm_set.c kddm_snapshot.c),$(O)/asan/ssi.a -ljansson)
