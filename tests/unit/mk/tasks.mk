# SPDX-License-Identifier: GPL-2.0
$(call gtest,task_state_test,tests/unit/ckpt/task_state_test.cc \
	$(patsubst %,ckpt/task/%.c,attributes compare remote state state_file),)
$(call gtest,move_placement_test,tests/unit/netd/move_placement_test.cc userland/netd/migration/check/move_placement.c \
	userland/netd/ctl/answer.c,-ljansson)
$(call gtest,worker_frames_test,tests/unit/ckpt/worker_frames_test.cc ckpt/workers/source/frames.c ckpt/memory/source/protect.c,)
