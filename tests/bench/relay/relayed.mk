# SPDX-License-Identifier: GPL-2.0
# The cost of many relayed connections.
BENCH_SUITES += relayed
