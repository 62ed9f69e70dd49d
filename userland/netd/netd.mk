# SPDX-License-Identifier: GPL-2.0
# The daemon, built from all sources in this directory and its subdirectories.
NETD_LIBS := $(O)/lib/ssi.a -luv -lraft -lbpf -lelf -lz -lmnl -ljansson -lssl -lcrypto -lsystemd -lmicrohttpd
NETD_SRCS := $(call under,userland/netd,*.c)
$(call prog,netd,$(NETD_SRCS),$(NETD_LIBS))
INSTALL_SBIN += $(O)/bin/netd
