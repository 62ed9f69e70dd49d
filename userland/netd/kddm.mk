# SPDX-License-Identifier: GPL-2.0
# Replicated tables, membership and peer connections as a library, linked by netd and its tests.
KDDM_SRCS := $(sort $(wildcard $(addprefix userland/netd/,sets/kddm*.c sets/nodes.c member/*.c peers/*.c host/beat.c)))
KDDM_LIBS := -lraft -luv -lssl -lcrypto -ljansson -lmnl -lpthread
$(call lib,kddm,$(KDDM_SRCS) userland/lib/kernel/net/genl.c userland/lib/proto/handoff.c \
	userland/lib/kernel/net/nl.c userland/lib/kernel/net/nft.c userland/lib/util/tls.c userland/lib/util/trim.c)
