# SPDX-License-Identifier: GPL-2.0
# Latency, throughput and failure recovery of the replicated tables, compared with etcd.
BENCH_SUITES += kddm
$(call prog,kddm-bench,tests/bench/cluster/kddm_bench.c tests/bench/cluster/kddm_etcd.c \
	tests/linear/probe_call.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lbpf -lelf -lz)
