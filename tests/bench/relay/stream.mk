# SPDX-License-Identifier: GPL-2.0
# Localhost connections split across nodes, compared with plain loopback and with TLS.
BENCH_SUITES += stream
$(call prog_static,stream-ends,tests/bench/relay/stream_ends.c,)
