# SPDX-License-Identifier: GPL-2.0
# Tests of the netfilter data path. The comparison of XDP and tc verdicts needs no module and runs on any
# kernel.
define dip_test
ALL += $(O)/tests/$1
DEPFILES += $(patsubst %.o,%.d,$(call objs,asan,$2))
$(O)/tests/$1: $(call objs,asan,$2 tests/unit/steer/steer_vectors.cc) $(O)/asan/dip.a $(O)/asan/ssi.a
	$$(call say,LD,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CXX) $$(LDFLAGS) $$(SANITIZE) -o $$@ $$^ -lgtest -lgtest_main -lpthread -lbpf -lelf -lz -lmnl
endef
dip_verdicts := $(addprefix tests/vm/dip/,rig.cc verdicts_test.cc sockets_test.cc) userland/netd/system/net/sockdiag.c
$(eval $(call dip_test,dip_verdicts_test,$(dip_verdicts)))
$(eval $(call dip_test,dip_module_test,$(dip_verdicts) tests/vm/dip/module_test.cc))
$(eval $(call dip_test,dip_target_test,$(addprefix tests/vm/dip/,rig.cc target_test.cc)))
NET_TESTS += $(O)/tests/dip_verdicts_test
VM_TESTS += tests/vm/dip/dip.sh
FULL_VM_TESTS += $(addprefix tests/vm/dip/,dip.sh dip-target.sh dip-cluster.sh dip-upgrade.sh datapaths.sh netfilter-suites.sh routed.sh \
	socket-fence.sh tunnel.sh)
DEBUG_TESTS += $(addprefix tests/vm/dip/,dip.sh dip-target.sh)
