# SPDX-License-Identifier: GPL-2.0
# Benchmarks. Each suite has its own makefile fragment.
include $(sort $(wildcard tests/bench/*/*.mk))
