# SPDX-License-Identifier: GPL-2.0
FULL_VM_TESTS += $(sort $(wildcard tests/vm/systems/*.sh))
