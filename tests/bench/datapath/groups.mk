# SPDX-License-Identifier: GPL-2.0
# Failover time for new clients after a power failure, and the cost of failure detection on a healthy
# cluster.
BENCH_SUITES += groups
