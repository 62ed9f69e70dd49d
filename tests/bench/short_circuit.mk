# SPDX-License-Identifier: GPL-2.0
# TCP past the network stack, against plain TCP over the loopback.
BENCH_SUITES += short_circuit
