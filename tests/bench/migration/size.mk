# SPDX-License-Identifier: GPL-2.0
# Downtime against the size of an application's memory and data, and against the number of its processes.
BENCH_SUITES += size curve workers
# The CPU time for transferring memory.
BENCH_SUITES += transfer
