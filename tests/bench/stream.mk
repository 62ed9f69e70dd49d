# SPDX-License-Identifier: GPL-2.0
# Connections over localhost whose program is elsewhere, against plain ones and against TLS.
BENCH_SUITES += stream
$(call prog_static,stream-ends,tests/bench/stream_ends.c,)
