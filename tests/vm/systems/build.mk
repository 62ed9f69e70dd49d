# SPDX-License-Identifier: GPL-2.0
FULL_VM_TESTS += $(filter-out %/backport.sh,$(sort $(wildcard tests/vm/systems/*.sh)))
