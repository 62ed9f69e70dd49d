# SPDX-License-Identifier: GPL-2.0
# Benchmarks. Each suite has its own makefile fragment.
include $(filter-out tests/bench/build.mk,$(sort $(wildcard tests/bench/*.mk)))
