# SPDX-License-Identifier: GPL-2.0
$(call prog,forking-family,tests/net/support/memory/forking_family.c,)
CLUSTER_PROGRAMS += $(O)/bin/forking-family
