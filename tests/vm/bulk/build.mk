# SPDX-License-Identifier: GPL-2.0
FULL_VM_TESTS += tests/vm/bulk/rdma.sh
