# SPDX-License-Identifier: GPL-2.0
# Failover, cold start, restarts and idle CPU usage of services.
BENCH_SUITES += services
