# SPDX-License-Identifier: GPL-2.0
$(call lib,ssi,$(call under,userland/lib,*.c))
