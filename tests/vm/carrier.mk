# SPDX-License-Identifier: GPL-2.0
# Carriers in the kernel: the module by itself.
$(call prog_static,carrier-try,$(sort $(wildcard tests/vm/carrier/*.c)),-lpthread -lz)
VM_TESTS += tests/vm/carrier.sh
DEBUG_TESTS += tests/vm/carrier.sh
