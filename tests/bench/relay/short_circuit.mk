# SPDX-License-Identifier: GPL-2.0
# The TCP bypass compared with plain loopback TCP.
BENCH_SUITES += short_circuit
