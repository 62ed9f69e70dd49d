# SPDX-License-Identifier: GPL-2.0
# The shared library, and the programs that need no fragment of their own.
$(call lib,ssi,$(call under,userland/lib,*.c))

# ssi-streams relays the local connections whose other end has migrated to another node.
streams_srcs := $(call under,userland/streams,*.c)
$(call prog,ssi-streams,$(streams_srcs),$(O)/lib/ckpt.a $(O)/lib/ssi.a -lssl -lcrypto -ljansson -lmnl -lbpf -lelf -lz)
INSTALL_BIN += $(O)/bin/ssi-streams

$(call prog,ssi-volume,$(sort $(wildcard userland/volume/*.c)),$(O)/lib/ssi.a -lmnl -lcrypto)
INSTALL_SBIN += $(O)/bin/ssi-volume
INSTALL_MAN += docs/man/ssi-volume.8 docs/man/netctl-volume.8

include $(sort $(wildcard userland/*/*.mk))
