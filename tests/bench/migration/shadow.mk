# SPDX-License-Identifier: GPL-2.0
# The cost of shadows, and the duration of a takeover.
BENCH_SUITES += shadow
