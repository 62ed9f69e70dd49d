# SPDX-License-Identifier: GPL-2.0
# The cost of a VIP for bulk TCP, compared with a node without netssi.
BENCH_SUITES += bulk
