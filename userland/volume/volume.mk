# SPDX-License-Identifier: GPL-2.0
$(call prog,ssi-volume,$(sort $(wildcard userland/volume/*.c)),$(O)/lib/ssi.a -lmnl -lcrypto)
INSTALL_SBIN += $(O)/bin/ssi-volume
INSTALL_MAN += docs/man/ssi-volume.8 docs/man/netctl-volume.8
