# SPDX-License-Identifier: GPL-2.0
# A port that several nodes serve, under systemd and with the module.
FULL_VM_TESTS += tests/vm/shared.sh
