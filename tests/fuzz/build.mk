# SPDX-License-Identifier: GPL-2.0
# libFuzzer targets for input from peers, local programs and disk. Each target consists of tests/fuzz/*/NAME.c
# and the code under test, with seed inputs in tests/fuzz/corpus/NAME. Each runs for FUZZ_SECONDS (default
# 1).
FUZZ_CFLAGS := -O1 -gline-tables-only -std=gnu23 -fno-strict-aliasing -fsanitize=fuzzer,address,undefined -fno-sanitize-recover=undefined
$(O)/fuzz-obj/%.o: %.c $(O)/flags
	$(call say,CC-FUZZ,$<)
	@mkdir -p $(@D)
	$(Q)$(CLANG) $(CPPFLAGS) $(FUZZ_CFLAGS) -c -o $@ $<
define fuzzer_rules
FUZZERS += $(O)/fuzz/$1
DEPFILES += $(patsubst %.o,%.d,$(call objs,fuzz-obj,$(wildcard tests/fuzz/*/$1.c) $2))
$(O)/fuzz/$1: $(call objs,fuzz-obj,$(wildcard tests/fuzz/*/$1.c) $2)
	$$(call say,LD,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CLANG) $$(FUZZ_CFLAGS) -o $$@ $$^ $3
endef
# $(call fuzzer,NAME,SOURCES,LIBS)
fuzzer = $(eval $(call fuzzer_rules,$1,$2,$3))
FSM_SRCS := userland/netd/tables/engine/kddm.c userland/netd/tables/engine/kddm_fsm.c userland/netd/tables/engine/kddm_op.c \
	userland/netd/tables/engine/kddm_set.c userland/netd/tables/engine/kddm_snapshot.c userland/netd/tables/engine/nodes.c \
	userland/lib/util/log.c
$(call fuzzer,entry,$(FSM_SRCS) userland/netd/datapath/serve/serve_text.c,-ljansson)
$(call fuzzer,snapshot,$(FSM_SRCS),-ljansson)
$(call fuzzer,jsonline,userland/lib/util/json/jsonline.c userland/lib/util/log.c,-ljansson)
$(call fuzzer,message,userland/netd/tables/raft/kddm_message.c userland/netd/tables/engine/kddm_op.c,-lraft)
MESSAGE_SRCS := userland/lib/proto/messages/message.c $(patsubst %,userland/lib/util/%.c,json/error_kind json/jsonline log)
$(call fuzzer,message_codec,$(MESSAGE_SRCS),-ljansson)
$(call fuzzer,peer,userland/netd/tables/engine/kddm_op.c userland/netd/peers/tls/secure_log.c $(MESSAGE_SRCS),-ljansson)
$(call fuzzer,ctl,$(ctl_srcs) $(MESSAGE_SRCS),-ljansson -luv)
$(call fuzzer,supervisors,userland/netd/system/loop/spawn.c userland/netd/system/loop/later.c $(MESSAGE_SRCS),-ljansson -luv)
OPTION_SRCS := $(patsubst %,userland/lib/proto/options/option_%.c,table values words) userland/lib/util/text/units.c $(MESSAGE_SRCS)
$(call fuzzer,option_words,$(OPTION_SRCS) userland/lib/proto/options/conversions.c,-ljansson)
$(call fuzzer,supervisor,$(addprefix userland/run/app/options/,health_spec.c option_fields.c opts_json.c) \
	$(addprefix userland/run/,requests.c request_rules.c app/state.c) \
	$(OPTION_SRCS) userland/run/system/loop.c userland/lib/appfiles/data_dirs.c,-ljansson)
$(call fuzzer,fastpath,ckpt/fastpath/image.c)
$(call fuzzer,workers,ckpt/workers/image.c ckpt/images/crc32c.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c)
$(call fuzzer,peer_identity,ckpt/sockets/unix/peer_identity.c userland/lib/kernel/procfs.c,)
$(call fuzzer,rules,userland/lib/proto/options/app_rules.c userland/netd/migration/check/kernel_probes.c \
	userland/lib/kernel/net/node_address.c userland/lib/kernel/procfs.c,-ljansson)
$(call fuzzer,shadow_link,$(wildcard ckpt/shadow/*.c) ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-llz4)
$(call fuzzer,images,ckpt/images/images.c ckpt/images/compress.c,-ljansson -llz4)
$(call fuzzer,memory,ckpt/memory/target/receiver.c ckpt/memory/target/received_segment.c ckpt/memory/target/plan.c \
	ckpt/memory/target/huge_blocks.c $(LANE_SRCS) ckpt/images/compress.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c,-llz4)
$(call fuzzer,layout,$(patsubst %,ckpt/memory/%.c,target/layout format/mm_image target/plan) ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c \
	ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-ljansson -llz4)
$(call fuzzer,preallocated,ckpt/datadir/preallocated.c,)
$(call fuzzer,locks,ckpt/files/locks.c ckpt/criu/criu_files.c ckpt/criu/criu_image.c \
	ckpt/criu/criu_rpc.c ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-ljansson -llz4)
$(call fuzzer,page_counts,ckpt/criu/page_counts.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c \
	ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-ljansson -llz4)
$(call fuzzer,capabilities,$(patsubst %,ckpt/task/%.c,attributes capabilities remote state state_file) ckpt/criu/criu_files.c \
	userland/lib/kernel/procfs.c userland/lib/kernel/nested_pids.c \
	ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-ljansson -llz4)
$(call fuzzer,proctree,ckpt/check/verify/proctree.c ckpt/check/verify/proctree_images.c ckpt/proc/fds.c userland/lib/kernel/running_fds.c \
	ckpt/events/ping_sockets.c ckpt/criu/criu_fds.c \
	userland/lib/kernel/procfs.c ckpt/criu/criu_files.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c \
	ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-ljansson -llz4)
$(call fuzzer,program,userland/netd/migration/program/program_stream.c userland/netd/system/store/digest.c \
	userland/netd/system/store/file_store.c userland/netd/system/store/program_files.c \
	userland/lib/kernel/procfs.c userland/lib/util/system/safe_path.c userland/lib/appfiles/data_dirs.c,-lcrypto)
$(call fuzzer,frame,userland/netd/system/bpf/dip_tables.c userland/netd/system/bpf/dip_nets.c \
	userland/netd/system/net/ipaddr.c userland/lib/util/log.c userland/netd/system/vip/vips_frame.c \
	userland/netd/system/hold/hold_ports.c,-luv)
$(call fuzzer,streams,userland/streams/protocol/caller.c userland/streams/protocol/flow.c \
	userland/streams/protocol/frame.c userland/streams/protocol/messages.c \
	userland/streams/protocol/saved_state.c userland/lib/proto/relay/streams.c,)
$(call fuzzer,own_sockets,ckpt/external/own_sockets_format.c userland/lib/proto/relay/streams.c,-ljansson)
$(call fuzzer,packets,userland/streams/protocol/datagram.c userland/streams/protocol/fragments.c userland/streams/protocol/packet.c \
	userland/streams/protocol/packet_frame.c userland/streams/protocol/channel_message.c,)
$(call fuzzer,drbd_state,userland/lib/kernel/storage/drbd_state.c userland/lib/kernel/storage/drbd_driver.c,)
$(call fuzzer,block_names,userland/volume/block_names.c,)
$(call fuzzer,event,userland/netd/history/event.c userland/netd/ctl/ctl_time.c $(patsubst %,userland/lib/util/%.c,json/jsonline log),-ljansson)
$(call fuzzer,connstate,userland/netd/migration/connstate/connstate_record.c,)
$(call fuzzer,queued_text,userland/lib/proto/formats/queued_text.c,)
$(call fuzzer,tasks,$(patsubst %,ckpt/task/%.c,attributes compare remote state state_file) \
	userland/lib/kernel/procfs.c userland/lib/kernel/nested_pids.c,)
$(call fuzzer,exec_frames,userland/tools/exec/channel.c userland/lib/util/system/tls.c userland/lib/proto/relay/handoff.c \
	userland/lib/util/log.c,-lssl -lcrypto)
$(call fuzzer,ipc_file,userland/tools/ipc/ipc_file.c,-lz)
$(call fuzzer,getent_output,userland/bundle/nss.c,)
$(call fuzzer,image_reference,userland/lib/image/reference.c,)
$(call fuzzer,typed,userland/tools/cli/words.c userland/tools/cli/apply_rename.c userland/run/system/env_file.c userland/tools/exec/ssh_args.c userland/lib/util/text/units.c \
	userland/lib/util/text/quote.c userland/lib/util/text/since.c userland/lib/util/text/trim.c userland/lib/util/text/text_file.c userland/lib/util/log.c,-ljansson)
$(call fuzzer,procfs,userland/lib/kernel/procfs.c,)
$(call fuzzer,start_record,userland/lib/kernel/sandbox.c $(OPTION_SRCS) \
	userland/run/app/start/start_record.c userland/lib/util/system/safe_path.c,-ljansson)
$(call fuzzer,unit_text,$(patsubst %,userland/lib/util/text/%.c,unit_file text_file trim) userland/lib/kernel/sandbox.c userland/run/unit/syntax.c \
	$(OPTION_SRCS),-ljansson)
$(call fuzzer,data_links,ckpt/datadir/data_links.c userland/lib/util/system/safe_path.c,)
$(call fuzzer,data_stream,$(wildcard ckpt/datastream/*.c) ckpt/memory/source/protect.c ckpt/datadir/data_space.c ckpt/datadir/data_blocks.c \
	userland/lib/appfiles/data_dirs.c userland/lib/appfiles/data_users.c userland/lib/kernel/running_fds.c userland/lib/image/root.c \
	userland/lib/kernel/procfs.c userland/lib/util/system/safe_path.c,-ljansson)
