# SPDX-License-Identifier: GPL-2.0
# CPU usage of netd on an idle cluster.
BENCH_SUITES += idle
