# SPDX-License-Identifier: GPL-2.0
# The time that the balancer's planner takes for a large cluster.
BENCH_SUITES += plan
$(call prog,plan-bench,tests/bench/cluster/plan_bench.c userland/netd/placement/planner/plan.c,$(O)/lib/ssi.a -ljansson)
