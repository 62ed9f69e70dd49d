# SPDX-License-Identifier: GPL-2.0
$(call prog,tcx-first,tests/net/support/clients/tcx_first.c)
