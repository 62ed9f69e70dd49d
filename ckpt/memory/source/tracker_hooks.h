/* SPDX-License-Identifier: GPL-2.0 */
/* What the tracker (ckpt/tracker.h) needs from the process that runs it. */
#ifndef SSI_CKPT_MEMORY_TRACKER_HOOKS_H
#define SSI_CKPT_MEMORY_TRACKER_HOOKS_H

#include <stdint.h>
#include <sys/types.h>

struct memory_tracker_hooks {
	pid_t *(*pids)(void); /* returns the application's processes, which the tracker frees */
	void (*progress)(uint64_t bytes, uint64_t of);
	bool (*interrupted)(int wait_ms); /* set by the tracker */
};

#endif
