# SPDX-License-Identifier: GPL-2.0
# Test of load-balanced ports with systemd and the ssi_core module.
FULL_VM_TESTS += tests/vm/shared.sh
