# SPDX-License-Identifier: GPL-2.0
# libFuzzer targets for input from peers, local programs and disk. Each target consists of tests/fuzz/NAME.c
# and the code under test, with seed inputs in tests/fuzz/corpus/NAME. Each runs for FUZZ_SECONDS (default
# 4).
FUZZ_CFLAGS := -O1 -g -std=gnu11 -fno-strict-aliasing -fsanitize=fuzzer,address,undefined -fno-sanitize-recover=undefined
define fuzzer_rules
FUZZERS += $(O)/fuzz/$1
$(O)/fuzz/$1: tests/fuzz/$1.c $2 $$(wildcard tests/fuzz/*.h userland/*/*.h userland/netd/*/*.h) $4 $(O)/flags
	$$(call say,FUZZ,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CLANG) $$(INCLUDES) -D_GNU_SOURCE $$(FUZZ_CFLAGS) -o $$@ tests/fuzz/$1.c $2 $3
endef
# $(call fuzzer,NAME,SOURCES,LIBS,INCLUDED): INCLUDED lists the files that NAME.c #includes directly.
fuzzer = $(eval $(call fuzzer_rules,$1,$2,$3,$4))
FSM_SRCS := $(addprefix userland/netd/,sets/kddm.c sets/kddm_fsm.c sets/kddm_op.c sets/kddm_set.c sets/kddm_snapshot.c sets/nodes.c) userland/lib/log.c
$(call fuzzer,entry,$(FSM_SRCS),)
$(call fuzzer,snapshot,$(FSM_SRCS),)
$(call fuzzer,jsonline,userland/lib/jsonline.c userland/lib/log.c,-ljansson)
$(call fuzzer,message,$(addprefix userland/netd/,sets/kddm_message.c sets/kddm_op.c),-lraft)
$(call fuzzer,peer,userland/netd/sets/kddm_op.c userland/netd/peers/secure_log.c userland/lib/log.c,-ljansson,userland/netd/peers/peer.c)
$(call fuzzer,ctl,$(ctl_srcs) userland/lib/jsonline.c userland/lib/log.c,-ljansson -luv)
$(call fuzzer,keepers,userland/lib/jsonline.c userland/lib/log.c,-ljansson -luv,userland/netd/apps/keepers.c)
$(call fuzzer,keeper,userland/run/loop.c userland/lib/data_dirs.c userland/lib/jsonline.c userland/lib/log.c,-ljansson,userland/run/keeper.c)
$(call fuzzer,images,ckpt/images.c ckpt/pack.c,-ljansson -llz4)
$(call fuzzer,locks,$(addprefix ckpt/,locks.c criu_files.c criu_image.c criu_rpc.c images.c pack.c crc32c.c),-ljansson -llz4)
$(call fuzzer,census,$(addprefix ckpt/,census.c census_images.c fds.c criu_files.c criu_image.c criu_rpc.c images.c pack.c crc32c.c),-ljansson -llz4)
$(call fuzzer,program,$(addprefix userland/netd/,moves/program_stream.c host/digest.c host/file_store.c host/program_files.c) userland/lib/safe_path.c userland/lib/data_dirs.c,-lcrypto)
$(call fuzzer,frame,userland/netd/host/dip_tables.c userland/netd/host/dip_nets.c userland/netd/host/ipaddr.c userland/lib/log.c userland/netd/host/vips_frame.c userland/netd/host/hold_ports.c,-luv,userland/netd/host/hold_tap.c bpf/dip_xdp.h include/ssi/dip_parse.h include/ssi/dip_segment.h include/ssi/dip_steer.h)
$(call fuzzer,streams,$(addprefix userland/run/streams/halves/,caller.c flow.c frame.c messages.c passport.c) userland/lib/streams.c,)
$(call fuzzer,packets,$(addprefix userland/run/streams/packets/,datagram.c packet.c packet_frame.c),)
