# SPDX-License-Identifier: GPL-2.0
# Replicated tables, membership and peer connections as a library, linked by netd and its tests.
KDDM_SRCS := $(call under,$(addprefix userland/netd/,tables/engine tables/raft membership peers),*.c) \
	userland/netd/tables/kddm_write.c userland/netd/system/loop/beat.c
KDDM_LIBS := -lraft -luv -lssl -lcrypto -ljansson -lmnl -lpthread
$(call lib,kddm,$(KDDM_SRCS) userland/lib/kernel/net/genl.c userland/lib/proto/relay/handoff.c \
	userland/lib/kernel/net/nl.c userland/lib/kernel/net/nft.c userland/lib/util/system/tls.c userland/lib/util/text/trim.c \
	userland/lib/util/text/text_file.c)
