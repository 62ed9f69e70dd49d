# SPDX-License-Identifier: GPL-2.0
# Static helper programs for the VM tests, including both ends of the exec channel and the virtual switch.
$(call prog_static,vm-agent,tests/vm/support/agent.c)
$(call prog_static,vmexec,tests/vm/support/vmexec.c)
$(call prog_static,vmswitch,tests/vm/support/switch.c)
$(call prog_static,tsc-khz,tests/vm/support/tsc_khz.c)
$(call prog_static,moved-memory,tests/vm/support/moved_memory.c)
$(call prog_static,tipc_attack,tests/vm/support/tipc_attack.c,)
$(call prog_static,listen-try,tests/net/support/listen_try.c,)
CLUSTER_PROGRAMS += $(addprefix $(O)/bin/,vm-agent vmexec vmswitch tsc-khz)
VM_TESTS += tests/vm/steps.sh
FULL_VM_TESTS += tests/vm/steps.sh
FULL_VM_TESTS += $(addprefix tests/vm/,guests.sh secure.sh failure.sh precopy.sh events.sh increments.sh service.sh moved.sh moved-refusals.sh fast-path.sh fast-path-module.sh fault-matrix-module.sh late-failures-module.sh postgres.sh nfs.sh cpu.sh kernels.sh newest.sh localhost.sh others.sh bare.sh)
FULL_VM_TESTS += $(addprefix tests/vm/,attributes.sh late-handshake.sh shared.sh localhost-auto.sh socket-state.sh wireguard.sh images.sh watchdog.sh out-of-memory.sh live-limits.sh memory-capacity.sh memory.sh small-server.sh services.sh data-stream.sh workers.sh sandbox.sh guides.sh shadows.sh)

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
VM_TESTS += tests/vm/conn.sh
FULL_VM_TESTS += $(addprefix tests/vm/,conn.sh listen.sh calls.sh module.sh hold.sh)
DEBUG_TESTS += $(addprefix tests/vm/,planted.sh stress.sh hold.sh listen.sh conn.sh)

include $(filter-out tests/vm/build.mk,$(sort $(wildcard tests/vm/*.mk tests/vm/*/build.mk)))
