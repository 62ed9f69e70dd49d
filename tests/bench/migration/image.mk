# SPDX-License-Identifier: GPL-2.0
# Downtime and start time of a server from a container image.
BENCH_SUITES += image
