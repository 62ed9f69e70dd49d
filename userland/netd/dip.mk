# SPDX-License-Identifier: GPL-2.0
# The BPF table code as a library, for tests and benchmarks of packet steering.
$(call lib,dip,$(sort $(wildcard userland/netd/host/bpf/dip_*.c userland/lib/kernel/cgroup_root.c userland/lib/kernel/net/tcx.c \
	userland/netd/host/bpf/claim_lsm.c userland/netd/host/ipaddr.c)))
