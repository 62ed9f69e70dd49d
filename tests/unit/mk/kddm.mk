# SPDX-License-Identifier: GPL-2.0
$(call prog,kddm_node,tests/unit/cluster/membership/kddm_node.c tests/unit/cluster/membership/kddm_node_main.c, \
	$(O)/lib/kddm.a $(O)/lib/ssi.a $(KDDM_LIBS))
comma := ,
KDDM_TEST_LIBS := $(O)/asan/kddm.a $(KDDM_LIBS)
$(call gtest,kddm_set_test,tests/unit/cluster/engine/kddm_set_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_fsm_test,tests/unit/cluster/engine/kddm_fsm_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_lease_test,tests/unit/cluster/membership/kddm_lease_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,keys_test,tests/unit/cluster/membership/keys_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_cluster_test,tests/unit/cluster/membership/kddm_cluster_test.cc tests/unit/cluster/membership/kddm_node.c \
	userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_core_test,tests/unit/cluster/engine/kddm_core_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_write_test,tests/unit/cluster/engine/kddm_write_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_sim_test,tests/unit/cluster/engine/kddm_sim_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_log_test,tests/unit/cluster/engine/kddm_log_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_engine_test,tests/unit/cluster/engine/kddm_engine_test.cc tests/unit/cluster/engine/kddm_played_log.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS) -Wl$(comma)-z$(comma)muldefs)
$(call gtest,kddm_message_test,tests/unit/cluster/engine/kddm_message_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,member_life_test,tests/unit/cluster/membership/member_life_test.cc,$(KDDM_TEST_LIBS))
$(call gtest,member_conf_test,tests/unit/cluster/membership/member_conf_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,member_raft_test,tests/unit/cluster/membership/member_raft_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS) -Wl$(comma)-z$(comma)muldefs -Wl$(comma)--wrap=clock_gettime)
$(call gtest,secure_stream_test,tests/unit/cluster/membership/secure_stream_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
$(call gtest,kddm_history_test,tests/unit/cluster/engine/kddm_history_test.cc,$(KDDM_TEST_LIBS))
$(call gtest,kddm_tell_test,tests/unit/cluster/engine/kddm_tell_test.cc userland/lib/util/log.c,$(KDDM_TEST_LIBS))
# The cluster simulation overrides functions of libuv, libraft and netd at link time.
WORLD_SRCS := $(call under,tests/unit/cluster/simulation,*.cc) tests/unit/cluster/engine/kddm_played_log.cc userland/lib/util/log.c
WORLD_SRCS += $(addprefix userland/netd/tables/records/,objects.c data_record.c) $(wildcard userland/netd/tables/records/*_table.c)
WORLD_LIBS := $(KDDM_TEST_LIBS) -Wl,-z,muldefs -Wl,--wrap=clock_gettime -Wl,--wrap=kddm_apply_log_entry
$(call gtest,kddm_world_test,$(WORLD_SRCS),$(WORLD_LIBS))
# Build the simulation with one product source modified by sed, to verify that it finds the injected bug.
# Usage: $(call world_mutant,NAME,SOURCE,DESCRIPTION,SED)
define world_mutant_rules
$(O)/mutant/$1.c: userland/netd/$2 tests/unit/mk/kddm.mk
	@mkdir -p $$(@D)
	@! sed '$4' $$< | cmp -s - $$< || { echo '$$<: nothing to change for $1' >&2; exit 1; }
	@{ printf '%s\n' '#include <stdint.h>' 'uint64_t world_mutant_now(void);' 'extern const char *world_mutant;' \
		'const char *world_mutant = "$3";'; sed '$4' $$<; } >$$@
$(O)/asan/$(O)/mutant/$1.o: CPPFLAGS += -Iuserland/netd/$(dir $2)
$(call gtest,kddm_world_$1_test,$(filter-out userland/netd/$2,$(WORLD_SRCS)) $(O)/mutant/$1.c,$(WORLD_LIBS))
endef
world_mutant = $(eval $(call world_mutant_rules,$1,$2,$3,$4))
$(call world_mutant,received,membership/rules/lease.c,leases counted from when they arrive,s/uint64_t expiry = g->sent_ns +/uint64_t expiry = world_mutant_now() +/)
$(call world_mutant,twice,tables/engine/kddm_fsm.c,duplicate requests are not detected,s/known = outcomes_find(o$(comma) req->seq)/known = NULL/;s/if (req->seq < o->low)/if (0)/)
$(call world_mutant,replaced,tables/records/suspended_table.c,a replaced application stays suspended,s/if (copy)/if (copy \&\& type != OBJECT_APPS)/)
$(call gtest,linear_test,tests/unit/cluster/membership/linear_test.cc tests/linear/linear.c,)
