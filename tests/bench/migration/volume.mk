# SPDX-License-Identifier: GPL-2.0
# The cost of writes, the downtime and the failover of volumes.
BENCH_SUITES += volume
