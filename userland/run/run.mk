# SPDX-License-Identifier: GPL-2.0
RUN_LIB_OBJS := $(O)/obj/userland/lib/log.o $(O)/obj/userland/lib/jsonline.o
RUN_CORE_OBJS := $(addprefix $(O)/obj/userland/lib/,cpu.o conns.o data_dirs.o file_lock.o genl.o interface.o made_files.o netdclient.o safe_path.o remapped.o hush.o queued.o)
RUN_CORE_OBJS += $(addprefix $(O)/obj/userland/lib/,nl.o reuseport.o)
RUN_CORE_OBJS += $(addprefix $(O)/obj/userland/lib/,node_names.o pid_mark.o streams.o open_sockets.o unix_name.o unix_peer.o)

# ssi-run and ssi-init. ssi-init is linked statically because it can be migrated with the application.
$(call prog,ssi-run,$(filter-out userland/run/init.c,$(sort $(wildcard userland/run/*.c))),$(O)/lib/ckpt.a $(RUN_LIB_OBJS) $(RUN_CORE_OBJS) -ljansson -llz4 -lsystemd -lmnl -lbpf -lelf -lz)
$(call prog_static,ssi-init,userland/run/init.c,)
# The binary must be identical on all nodes, even if they built it in different directories.
$(O)/obj/userland/run/init.o: CFLAGS += -g0
$(O)/obj/userland/run/init.o: HARDEN :=
$(O)/bin/ssi-init: LDFLAGS := -g -s
INSTALL_BIN += $(O)/bin/ssi-run
INSTALL_LIBEXEC += $(O)/bin/ssi-init
# Test tool that talks to a supervisor in place of netd.
$(call prog,keeper-call,tests/net/keeper_call.c,$(RUN_LIB_OBJS) -ljansson)
NET_TESTS += tests/net/45-ssi-run.sh tests/net/46-ckpt-move.sh
