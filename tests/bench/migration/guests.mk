# SPDX-License-Identifier: GPL-2.0
# The time to form a cluster of test guests.
BENCH_SUITES += guests
