# SPDX-License-Identifier: GPL-2.0
# The balancer's reaction to a real overload, with the default settings.
BENCH_SUITES += balance
