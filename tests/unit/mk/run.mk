# SPDX-License-Identifier: GPL-2.0
$(call gtest,run_opts_test,tests/unit/ckpt/run_opts_test.cc $(wildcard userland/run/app/options/*.c) \
	userland/run/system/env_file.c userland/run/image/options.c userland/run/image/podman_options.c,-ljansson)
$(call gtest,run_phase_test,tests/unit/ckpt/run_phase_test.cc userland/run/migrate/phase.c,)
$(call gtest,run_rules_test,tests/unit/ckpt/run_rules_test.cc userland/run/request_rules.c userland/run/app/state.c,$(O)/asan/ssi.a -ljansson)
$(call gtest,run_relay_test,tests/unit/ckpt/run_relay_test.cc userland/run/stdio/relay.c \
	userland/run/stdio/relay_stream.c userland/run/stdio/relay_notes.c userland/run/stdio/relay_migrate.c \
	userland/run/system/loop.c userland/run/system/logfile.c userland/run/system/history.c userland/lib/util/log.c,-ljansson -lsystemd)
$(call gtest,run_images_test,tests/unit/ckpt/run_images_test.cc ckpt/images/images.c \
	ckpt/images/compress.c ckpt/images/rounds.c ckpt/images/crc32c.c ckpt/criu/criu_rpc.c,-ljansson -llz4)
$(call gtest,ckpt_store_test,tests/unit/ckpt/ckpt_store_test.cc ckpt/images/store.c \
	ckpt/images/store_incremental.c ckpt/images/rounds.c ckpt/images/images.c ckpt/images/compress.c \
	ckpt/images/crc32c.c,-ljansson -llz4)
$(call gtest,data_test,tests/unit/ckpt/data_test.cc ckpt/root/app_volume.c ckpt/root/volume.c \
	ckpt/datadir/data.c ckpt/datadir/preallocated.c $(wildcard ckpt/datadir/data_*.c),-ljansson)
$(call gtest,data_blocks_test,tests/unit/ckpt/data_blocks_test.cc ckpt/datadir/data_blocks.c,)
$(call gtest,data_ranges_test,tests/unit/ckpt/data_ranges_test.cc ckpt/datastream/file.c ckpt/datastream/attributes.c \
	ckpt/datadir/data_space.c ckpt/datadir/data_blocks.c,)
$(call gtest,error_kind_test,tests/unit/lib/error_kind_test.cc,-ljansson)
$(call gtest,migration_state_machine_test,tests/unit/netd/migration_state_machine_test.cc userland/netd/migration/state_machine.c,)
$(call gtest,migration_steps_test,tests/unit/netd/migration_steps_test.cc userland/netd/migration/source/step_table.c \
	userland/netd/apps/operations/steps.c userland/netd/system/loop/later.c userland/netd/ctl/answer.c,-ljansson -luv)
$(call gtest,convergence_test,tests/unit/netd/convergence_test.cc userland/netd/migration/source/convergence.c,)
$(call gtest,lane_count_test,tests/unit/netd/lane_count_test.cc userland/netd/migration/lane_count.c,)
$(call gtest,steps_test,tests/unit/netd/steps_test.cc userland/netd/apps/operations/steps.c userland/netd/system/loop/later.c,-ljansson -luv)
$(call gtest,checkpoint_decide_test,tests/unit/netd/checkpoint_decide_test.cc userland/netd/checkpoints/checkpoint_decide.c,)
$(call gtest,ckpt_fixups_test,tests/unit/ckpt/ckpt_fixups_test.cc \
	$(patsubst %,ckpt/memory/%.c,target/layout format/mm_image target/plan target/reserved) \
	$(patsubst %,ckpt/task/%.c,attributes capabilities remote state state_file) \
	ckpt/criu/criu_files.c ckpt/criu/page_counts.c ckpt/criu/polls.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c ckpt/proc/fds.c,-ljansson)
$(call gtest,ckpt_paths_test,tests/unit/ckpt/ckpt_paths_test.cc ckpt/files/paths.c ckpt/criu/terminals.c \
	ckpt/files/owners.c ckpt/proc/files.c ckpt/criu/criu_files.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c \
	ckpt/proc/fds.c ckpt/root/provided.c,-ljansson)
$(call gtest,ckpt_runfiles_test,tests/unit/ckpt/ckpt_runfiles_test.cc ckpt/files/runfiles_restore.c \
	ckpt/files/runfiles.c ckpt/files/runfiles_closed.c ckpt/files/runfiles_stream.c ckpt/datastream/file.c \
	ckpt/datastream/attributes.c ckpt/datadir/data_space.c ckpt/datadir/data_blocks.c ckpt/root/volume.c ckpt/proc/refusal.c \
	ckpt/files/runfiles_regular.c ckpt/files/created.c ckpt/files/owners.c ckpt/proc/files.c ckpt/proc/fds.c \
	ckpt/files/unix_paths.c ckpt/criu/criu_files.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c,-ljansson -lbpf -lelf -lz)
$(call gtest,ckpt_pipes_test,tests/unit/ckpt/ckpt_pipes_test.cc ckpt/external/pipes.c \
	ckpt/sockets/open.c ckpt/sockets/conns.c ckpt/criu/criu_files.c ckpt/criu/criu_image.c \
	ckpt/criu/criu_rpc.c ckpt/proc/fds.c,-lmnl -lbpf -lelf -lz)
$(call gtest,proctree_test,tests/unit/ckpt/proctree_test.cc ckpt/check/verify/proctree.c \
	ckpt/check/verify/proctree_images.c ckpt/check/verify/proctree_kernel.c ckpt/sockets/open.c ckpt/sockets/conns.c \
	ckpt/criu/criu_files.c ckpt/criu/criu_image.c ckpt/criu/criu_rpc.c ckpt/proc/fds.c,-lmnl -lbpf -lelf \
	-lz)
# The test emulates CRIU and wraps the calls that need root.
$(call gtest,criu_test,tests/unit/ckpt/criu_test.cc ckpt/criu/criu.c ckpt/criu/criu_rpc.c ckpt/criu/hooks.c ckpt/criu/worker_fds.c,-ljansson \
	-Xlinker --wrap=execlp -Xlinker --wrap=syscall -Xlinker --wrap=open_tree -Xlinker --wrap=mkfifoat)
$(call gtest,worker_fds_test,tests/unit/ckpt/worker_fds_test.cc ckpt/criu/worker_fds.c)
$(call gtest,run_pids_test,tests/unit/ckpt/run_pids_test.cc userland/run/system/namespaces_pids.c userland/lib/kernel/procfs.c)
$(call gtest,pending_sockets_test,tests/unit/ckpt/pending_sockets_test.cc ckpt/proc/pending_sockets.c \
	ckpt/proc/diag.c ckpt/proc/peers.c,-lmnl)
$(call gtest,tracee_test,tests/unit/ckpt/tracee_test.cc ckpt/preload/tasks/tracee.c ckpt/preload/record.c)
$(call gtest,watchdog_test,tests/unit/ckpt/watchdog_test.cc userland/run/fence/watchdog.c,-Xlinker --wrap=ioctl)
$(call gtest,memory_sender_test,tests/unit/ckpt/memory_sender_test.cc $(patsubst %,ckpt/memory/source/%.c,sender output) \
	$(LANE_SRCS) ckpt/memory/lanes/cipher.c userland/lib/util/system/tls.c ckpt/images/compress.c,-llz4 -lssl -lcrypto -Xlinker --wrap=poll)
$(call gtest,pause_test,tests/unit/ckpt/pause_test.cc ckpt/memory/source/pause.c)
$(call gtest,protect_test,tests/unit/ckpt/protect_test.cc ckpt/memory/source/protect.c,-Xlinker --wrap=ioctl)
$(call gtest,ckpt_order_test,tests/unit/ckpt/ckpt_order_test.cc ckpt/dump.c ckpt/restore.c \
	ckpt/workers/verdicts.c userland/lib/kernel/procfs.c,-ljansson -Xlinker --wrap=fopen -Xlinker --wrap=unshare)
$(call gtest,shadow_link_test,tests/unit/ckpt/shadow_link_test.cc $(wildcard ckpt/shadow/*.c) \
	ckpt/images/images.c ckpt/images/compress.c ckpt/images/crc32c.c,-llz4)
$(call gtest,image_test,tests/unit/ckpt/image_test.cc,)
$(call gtest,input_test,tests/unit/lib/input_test.cc userland/run/system/env_file.c userland/tools/exec/ssh_args.c,$(O)/asan/ssi.a -ljansson)
$(call gtest,task_state_test,tests/unit/ckpt/task_state_test.cc \
	$(patsubst %,ckpt/task/%.c,attributes compare remote state state_file),)
$(call gtest,affinity_test,tests/unit/netd/affinity_test.cc userland/netd/migration/check/affinity.c \
	userland/netd/ctl/answer.c,-ljansson)
$(call gtest,worker_frames_test,tests/unit/ckpt/worker_frames_test.cc ckpt/workers/source/frames.c ckpt/memory/source/protect.c,)
