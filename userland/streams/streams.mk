# SPDX-License-Identifier: GPL-2.0
# ssi-streams relays the local connections whose other end has migrated to another node.
streams_srcs := $(call under,userland/streams,*.c)
$(call prog,ssi-streams,$(streams_srcs),$(O)/lib/ckpt.a $(O)/lib/ssi.a -lssl -lcrypto -ljansson -lmnl -lbpf -lelf -lz)
INSTALL_BIN += $(O)/bin/ssi-streams
