# SPDX-License-Identifier: GPL-2.0
# Tests that the local TCP bypass behaves like plain TCP.
$(call prog_static,same,$(sort $(wildcard tests/vm/same/*.c)),$(O)/obj/userland/lib/kernel/net/genl.o $(O)/obj/userland/lib/kernel/net/nl.o -lmnl -lpthread)
$(call bpf_obj,tests/vm/support/refuse.bpf.c)
VM_TESTS += tests/vm/same/same.sh
FULL_VM_TESTS += $(addprefix tests/vm/same/,same.sh same-trouble.sh local-tcp.sh local-tcp-questions.sh local-tcp-soak.sh)
FULL_VM_TESTS += $(addprefix tests/vm/same/,same-waitall.sh same-security.sh local-tcp-restores.sh)
DEBUG_TESTS += $(addprefix tests/vm/same/,same.sh same-trouble.sh same-waitall.sh same-security.sh)
