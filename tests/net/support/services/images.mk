# SPDX-License-Identifier: GPL-2.0
$(call prog_static,image-state,tests/net/support/images/state.c,)
