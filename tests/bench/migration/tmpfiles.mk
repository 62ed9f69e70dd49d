# SPDX-License-Identifier: GPL-2.0
# The cost of tracking temporary files, for programs outside the applications.
BENCH_SUITES += tmpfiles
