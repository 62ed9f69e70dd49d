# SPDX-License-Identifier: GPL-2.0
# Overhead of the VIP compared with the nodes' own addresses.
BENCH_SUITES += dip
$(call prog_static,rtt,tests/bench/rtt.c)
$(call prog,hold-bench,tests/bench/hold_bench.c userland/netd/host/hold/hold.c \
	userland/netd/host/hold/hold_core.c userland/netd/host/hold/hold_ports.c \
	userland/netd/host/hold/hold_tap.c userland/netd/host/rtnl.c,$(O)/lib/dip.a $(O)/lib/ssi.a -luv -lmnl \
	-lbpf -lelf -lz -ljansson)
$(call prog,dip-hook,tests/bench/dip_hook.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lmnl -lbpf -lelf -lz)
