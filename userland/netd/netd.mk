# SPDX-License-Identifier: GPL-2.0
# The daemon, built from all sources in this directory and its subdirectories.
NETD_LIBS := $(O)/lib/ssi.a -luv -lraft -lbpf -lelf -lz -lmnl -ljansson -lssl -lcrypto -lsystemd -lmicrohttpd
NETD_SRCS := $(call under,userland/netd,*.c)
$(call prog,netd,$(NETD_SRCS),$(NETD_LIBS))
INSTALL_SBIN += $(O)/bin/netd

# The control socket code as a library, for its unit test.
ctl_srcs := userland/netd/ctl/ctl.c userland/netd/ctl/ctl_time.c userland/netd/ctl/ctl_conn.c userland/netd/ctl/ctl_watch.c
$(call lib,ctl,$(ctl_srcs))

# The BPF table code as a library, for tests and benchmarks of packet steering.
$(call lib,dip,$(sort $(wildcard userland/netd/system/bpf/dip_*.c userland/lib/kernel/cgroup_root.c userland/lib/kernel/net/tcx.c \
	userland/netd/system/bpf/claim_lsm.c userland/netd/system/net/ipaddr.c)))

# Replicated tables, membership and peer connections as a library, linked by netd and its tests.
KDDM_SRCS := $(call under,$(addprefix userland/netd/,tables/engine tables/raft membership peers),*.c) \
	userland/netd/tables/kddm_write.c userland/netd/system/loop/beat.c
KDDM_LIBS := -lraft -luv -lssl -lcrypto -ljansson -lmnl -lpthread
$(call lib,kddm,$(KDDM_SRCS) userland/lib/kernel/net/genl.c userland/lib/proto/relay/handoff.c \
	userland/lib/kernel/net/nl.c userland/lib/kernel/net/nft.c userland/lib/util/system/tls.c userland/lib/util/text/trim.c \
	userland/lib/util/text/text_file.c)
