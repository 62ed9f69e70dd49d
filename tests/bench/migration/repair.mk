# SPDX-License-Identifier: GPL-2.0
# The time until netd restores a deleted routing rule.
BENCH_SUITES += repair
