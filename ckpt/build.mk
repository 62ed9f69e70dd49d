# SPDX-License-Identifier: GPL-2.0
$(call lib,ckpt,$(filter-out ckpt/preload/%,$(call under,ckpt,*.c)))

# This code is copied into applications, so the compiler must add no calls, tables or vector instructions.
%/ckpt/events/calls/injected_code.o: override CFLAGS += -Os -fno-builtin -fno-jump-tables -fno-stack-protector -fno-sanitize=all \
	-fno-lto -mgeneral-regs-only

# This library is preloaded into CRIU. It needs only libc, because CRIU may also load it as a plugin where symbolic
# links, such as those of shared libraries, are not followed.
ADOPT := $(O)/bin/ssi-adopt.so
ADOPT_OBJS := $(patsubst %.c,$(O)/pic/%.o,$(call under,ckpt/preload,*.c) \
	$(patsubst %,ckpt/task/%.c,aio attributes compare guards locks ranges remote reseed restore state state_file undo) \
	ckpt/sockets/unix/peer_identity.c ckpt/sockets/unix/peer_plan.c ckpt/sockets/unix/bound_names.c \
	ckpt/sockets/record_reader.c ckpt/sockets/unix/bind_aside.c userland/lib/kernel/net/unix_path.c \
	ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c ckpt/criu/worker_fds.c userland/lib/kernel/procfs.c \
	userland/lib/proto/relay/local_services.c userland/lib/proto/relay/streams.c)
ADOPT_OBJS += $(O)/pic/ckpt/fastpath/image.o $(O)/pic/userland/lib/kernel/nested_pids.o
ADOPT_OBJS += $(patsubst %,$(O)/pic/ckpt/%.o,events/tracee events/vectors \
	$(addprefix events/calls/,blocked_calls blocked_calls_find injected injected_code parking rest_call rest_plan seccomp) \
	datadir/preallocated images/compress memory/format/mm_image $(addprefix memory/target/,layout plan received_segment receiver))
ADOPT_OBJS += $(patsubst %,$(O)/pic/ckpt/%.o,images/crc32c $(addprefix workers/,image state thread) \
	$(addprefix workers/target/,compare filling fork opening script))
LANE_SRCS := $(patsubst %,ckpt/memory/lanes/%.c,lanes threads) $(patsubst %,userland/lib/proto/relay/%.c,handoff lane_set pace)
ADOPT_OBJS += $(call objs,pic,$(LANE_SRCS) ckpt/memory/target/huge_blocks.c)
ALL += $(ADOPT)
DEPFILES += $(ADOPT_OBJS:.o=.d)
$(ADOPT): $(ADOPT_OBJS)
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS) -s -shared -Wl,-z,defs -o $@ $^ -l:liblz4.a -Wl,--exclude-libs,ALL
INSTALL_LIBEXEC += $(ADOPT)

# See memory/lanes/cipher.h.
CIPHER := $(O)/bin/ssi-cipher.so.1
CIPHER_OBJS := $(O)/pic/ckpt/memory/lanes/cipher.o $(O)/pic/userland/lib/util/system/tls.o
ALL += $(CIPHER)
DEPFILES += $(CIPHER_OBJS:.o=.d)
$(CIPHER): $(CIPHER_OBJS)
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS) -s -shared -Wl,-z,defs -o $@ $^ -lssl -lcrypto
INSTALL_LIBEXEC += $(CIPHER)
