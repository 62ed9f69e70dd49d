# SPDX-License-Identifier: GPL-2.0
run_srcs := $(filter-out userland/run/init/% userland/run/tmpwatch.c userland/run/fence/%,$(call under,userland/run,*.c))
$(call prog,ssi-run,$(run_srcs),$(O)/lib/ckpt.a $(O)/lib/ssi.a -ljansson -llz4 -lssl -lcrypto -lsystemd -lmnl -lbpf -lelf -lz)
INSTALL_BIN += $(O)/bin/ssi-run

# ssi-init is the root of an application's process tree and migrates with it. It is static, and has no debug
# information, so that every node builds the same bytes.
$(call prog_static,ssi-init,$(sort $(wildcard userland/run/init/*.c)),)
$(O)/obj/userland/run/init/%.o: CFLAGS += -g0
$(O)/obj/userland/run/init/%.o: HARDEN :=
$(O)/bin/ssi-init: LDFLAGS := -g -s
INSTALL_LIBEXEC += $(O)/bin/ssi-init

$(call prog,ssi-fence,$(sort $(wildcard userland/run/fence/*.c)) $(addprefix userland/run/system/,cgroup.c cgroup_limits.c systemd.c),\
	$(O)/lib/ssi.a -ljansson -lsystemd -lmnl)
INSTALL_SBIN += $(O)/bin/ssi-fence

$(call prog,ssi-tmpwatch,userland/run/tmpwatch.c,$(O)/lib/ssi.a -lbpf -lelf -lz)
INSTALL_LIBEXEC += $(O)/bin/ssi-tmpwatch
