# SPDX-License-Identifier: GPL-2.0
$(call prog_static,crowd,tests/net/support/clients/crowd.c,)
