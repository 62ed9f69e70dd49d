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

include tests/vm/dip/build.mk

FULL_VM_TESTS += tests/vm/bulk/rdma.sh

# Tests of the in-kernel stream relay (carriers), both standalone and driven by ssi-streams.
$(call prog_static,carrier-try,$(sort $(wildcard tests/vm/carrier/*.c)),-lpthread -lz)
VM_TESTS += tests/vm/carrier/carrier.sh
DEBUG_TESTS += tests/vm/carrier/carrier.sh
$(call prog_static,carried-talk,tests/vm/support/carried_talk.c \
	tests/vm/support/carried_played.c,$(O)/obj/userland/lib/proto/relay/handoff.o -lpthread)
FULL_VM_TESTS += tests/vm/carrier/carried.sh tests/vm/carrier/streams-suites.sh

FULL_VM_TESTS += tests/vm/chaos/random-calm.sh tests/vm/chaos/random-storm.sh tests/vm/chaos/week.sh

FULL_VM_TESTS += tests/vm/netboot/pxe.sh

# Tests that the local TCP bypass behaves like plain TCP.
$(call prog_static,same,$(sort $(wildcard tests/vm/same/*.c)),$(O)/obj/userland/lib/kernel/net/genl.o $(O)/obj/userland/lib/kernel/net/nl.o -lmnl -lpthread)
$(call bpf_obj,tests/vm/support/refuse.bpf.c)
VM_TESTS += tests/vm/same/same.sh
FULL_VM_TESTS += $(addprefix tests/vm/same/,same.sh same-trouble.sh local-tcp.sh local-tcp-questions.sh local-tcp-soak.sh)
FULL_VM_TESTS += $(addprefix tests/vm/same/,same-waitall.sh same-security.sh local-tcp-restores.sh)
DEBUG_TESTS += $(addprefix tests/vm/same/,same.sh same-trouble.sh same-waitall.sh same-security.sh)

FULL_VM_TESTS += $(filter-out %/backport.sh,$(sort $(wildcard tests/vm/systems/*.sh)))

FULL_VM_TESTS += $(patsubst %,tests/vm/volumes/volume-%.sh,commands failover damage blocks sectors health fixtures upgrade backup outside servers faults shutdown driver)
FULL_VM_TESTS += tests/vm/volumes/maintenance.sh tests/vm/volumes/deb-upgrade.sh
