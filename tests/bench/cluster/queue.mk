# SPDX-License-Identifier: GPL-2.0
# netd's CPU time for the job queue, at two lengths.
BENCH_SUITES += queue
