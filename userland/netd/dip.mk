# SPDX-License-Identifier: GPL-2.0
# The BPF table code as a library, for tests and benchmarks of packet steering.
$(call lib,dip,$(sort $(wildcard userland/netd/system/bpf/dip_*.c userland/lib/kernel/cgroup_root.c userland/lib/kernel/net/tcx.c \
	userland/netd/system/bpf/claim_lsm.c userland/netd/system/net/ipaddr.c)))
