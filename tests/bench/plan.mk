# SPDX-License-Identifier: GPL-2.0
# The time that the balancer's planner takes for a large cluster.
BENCH_SUITES += plan
$(call prog,plan-bench,tests/bench/plan_bench.c userland/netd/place/plan.c,$(O)/lib/ssi.a -ljansson)
