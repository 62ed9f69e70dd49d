# SPDX-License-Identifier: GPL-2.0
# Static helper programs for the VM tests, including both ends of the exec channel and the virtual switch.
$(call prog_static,vm-agent,tests/vm/support/agent.c)
$(call prog_static,vmexec,tests/vm/support/vmexec.c)
$(call prog_static,vmswitch,tests/vm/support/switch.c)
$(call prog_static,tsc-khz,tests/vm/support/tsc_khz.c)
$(call prog_static,moved-memory,tests/vm/support/moved_memory.c)
$(call prog_static,tipc_attack,tests/vm/support/tipc_attack.c,)
$(call prog_static,listen-try,tests/net/support/clients/listen_try.c,)
CLUSTER_PROGRAMS += $(addprefix $(O)/bin/,vm-agent vmexec vmswitch tsc-khz)
VM_TESTS += tests/vm/steps.sh
FULL_VM_TESTS += tests/vm/steps.sh
FULL_VM_TESTS += tests/vm/guests.sh $(filter-out %/rolling.sh,$(call under,tests/vm/migration tests/vm/operation,*.sh))

# Test programs for the kernel modules. The test scripts run them in a guest.
define guest_test
ALL += $(O)/tests/$1
DEPFILES += $(patsubst %.o,%.d,$(call objs,asan,$2))
$(O)/tests/$1: $(call objs,asan,$2) $(O)/asan/ssi.a
	$$(call say,LD,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CXX) $$(LDFLAGS) $$(SANITIZE) -o $$@ $$^ -lgtest -lgtest_main -lpthread -lmnl
endef
$(eval $(call guest_test,hold_test,tests/vm/support/hold_test.cc))
$(eval $(call guest_test,conn_test,$(wildcard tests/vm/support/conn_*test.cc)))
$(eval $(call guest_test,core_stress_test,tests/vm/support/core_stress_test.cc))
VM_TESTS += tests/vm/module/conn.sh
FULL_VM_TESTS += $(filter-out %/planted.sh %/stress.sh,$(call under,tests/vm/module,*.sh))
DEBUG_TESTS += $(addprefix tests/vm/module/,planted.sh stress.sh hold.sh listen.sh conn.sh)

include $(filter-out tests/vm/build.mk,$(sort $(wildcard tests/vm/*.mk tests/vm/*/build.mk)))
