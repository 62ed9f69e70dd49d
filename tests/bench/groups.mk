# SPDX-License-Identifier: GPL-2.0
# How soon new clients are served after a power cut, and what that costs while nobody dies.
BENCH_SUITES += groups
