# SPDX-License-Identifier: GPL-2.0
# Downtime of live migration as seen by a client, compared with plain CRIU.
BENCH_SUITES += migrate
$(call prog_static,echo-server,tests/bench/migration/echo_server.c,)
