# SPDX-License-Identifier: GPL-2.0
# Tests of packet steering: unprivileged tests on tables in ordinary memory, and tests of the loaded BPF
# programs that need root.

$(call gtest,steer_test,tests/unit/steer/steer_test.cc tests/unit/steer/steer_vectors.cc,$(O)/asan/dip.a $(O)/asan/ssi.a)
$(call gtest,steer_tables_test,tests/unit/steer/steer_tables_test.cc tests/unit/steer/steer_vectors.cc,$(O)/asan/dip.a $(O)/asan/ssi.a)
$(call gtest,group_test,tests/unit/steer/group_test.cc tests/unit/steer/steer_vectors.cc userland/netd/tables/records/port_ring.c,$(O)/asan/dip.a $(O)/asan/ssi.a)

# Define a gtest that needs root. `make all` builds it and check-net runs it, or only check-full if the third argument is FULL_.
define steer_root_test
ALL += $(O)/tests/$1
$3NET_TESTS += $(O)/tests/$1
DEPFILES += $(patsubst %.o,%.d,$(call objs,asan,$2))
$(O)/tests/$1: $(call objs,asan,$2) $(O)/asan/dip.a $(O)/asan/ssi.a
	$$(call say,LD,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CXX) $$(LDFLAGS) $$(SANITIZE) -o $$@ $$^ -lgtest -lgtest_main -lpthread -lbpf -lelf -lz
endef
$(eval $(call steer_root_test,steer_bpf_test,tests/unit/steer/steer_bpf_test.cc tests/unit/steer/steer_vectors.cc))
$(eval $(call steer_root_test,steer_hooks_test,tests/unit/steer/steer_hooks_test.cc,FULL_))
$(eval $(call steer_root_test,steer_path_test,tests/unit/steer/steer_path_test.cc tests/unit/steer/steer_vectors.cc,FULL_))
$(eval $(call steer_root_test,reuseport_test,tests/unit/steer/reuseport_test.cc))
$(eval $(call steer_root_test,open_sockets_test,tests/unit/ckpt/open_sockets_test.cc))
$(eval $(call steer_root_test,task_readers_test,tests/unit/ckpt/task_readers_test.cc ckpt/task/state.c))
$(eval $(call steer_root_test,fastpath_build_test,tests/unit/ckpt/fastpath_build_test.cc \
	ckpt/fastpath/build.c ckpt/fastpath/image.c ckpt/fastpath/outside.c ckpt/fastpath/precopy_target.c \
	ckpt/fastpath/batches.c ckpt/fastpath/restore.c ckpt/proc/fds.c))
