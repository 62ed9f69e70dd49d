# SPDX-License-Identifier: GPL-2.0
# User space: each component has its own makefile fragment. The library must be included first.
include userland/lib/lib.mk
include $(sort $(wildcard userland/netd/*.mk userland/run/*.mk userland/streams/*.mk userland/api/*.mk userland/drmaa/*.mk \
	userland/tools/*.mk userland/volume/*.mk userland/bundle/*.mk))
