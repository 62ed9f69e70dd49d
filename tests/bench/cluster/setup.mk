# SPDX-License-Identifier: GPL-2.0
# The instructions of a whole migration, compared with release 0.3.
BENCH_SUITES += setup
