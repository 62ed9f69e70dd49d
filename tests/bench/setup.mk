# SPDX-License-Identifier: GPL-2.0
# The instructions of a whole migration, compared with the previous release.
BENCH_SUITES += setup
