# SPDX-License-Identifier: GPL-2.0
# Overhead of the VIP compared with the nodes' own addresses.
BENCH_SUITES += dip
$(call prog_static,rtt,tests/bench/relay/rtt.c)
$(call prog,hold-bench,tests/bench/migration/hold_bench.c userland/netd/system/hold/hold.c \
	userland/netd/system/hold/hold_core.c userland/netd/system/hold/hold_ports.c \
	userland/netd/system/hold/hold_tap.c userland/netd/system/net/rtnl.c,$(O)/lib/dip.a $(O)/lib/ssi.a -luv -lmnl \
	-lbpf -lelf -lz -ljansson)
$(call prog,dip-hook,tests/bench/datapath/dip_hook.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lmnl -lbpf -lelf -lz)
