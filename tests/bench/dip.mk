# SPDX-License-Identifier: GPL-2.0
# Overhead of the VIP compared with the nodes' own addresses.
BENCH_SUITES += dip
$(call prog_static,rtt,tests/bench/rtt.c)
$(call prog,hold-bench,tests/bench/hold_bench.c $(addprefix userland/netd/,host/hold.c host/hold_core.c host/hold_ports.c host/hold_tap.c host/rtnl.c),$(O)/lib/dip.a $(O)/lib/ssi.a -luv -lmnl -lbpf -lelf -lz -ljansson)
$(call prog,dip-hook,tests/bench/dip_hook.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lmnl -lbpf -lelf -lz)
