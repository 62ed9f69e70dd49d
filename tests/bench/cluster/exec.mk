# SPDX-License-Identifier: GPL-2.0
# The time that netctl exec takes on a large cluster.
BENCH_SUITES += exec
