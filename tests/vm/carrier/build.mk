# SPDX-License-Identifier: GPL-2.0
# Tests of the in-kernel stream relay (carriers), both standalone and driven by ssi-streams.
$(call prog_static,carrier-try,$(sort $(wildcard tests/vm/carrier/*.c)),-lpthread -lz)
VM_TESTS += tests/vm/carrier/carrier.sh
DEBUG_TESTS += tests/vm/carrier/carrier.sh
$(call prog_static,carried-talk,tests/vm/support/carried_talk.c \
	tests/vm/support/carried_played.c,$(O)/obj/userland/lib/proto/relay/handoff.o -lpthread)
FULL_VM_TESTS += tests/vm/carrier/carried.sh tests/vm/carrier/streams-suites.sh
