# SPDX-License-Identifier: GPL-2.0
$(call prog,tcx-first,tests/net/support/tcx_first.c)
