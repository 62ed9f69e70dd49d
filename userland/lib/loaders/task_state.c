// SPDX-License-Identifier: GPL-2.0
/* Loads the BPF iterators over threads and mappings; see task_state.h. */
#include "userland/lib/loaders/task_state.h"

#include <errno.h>
#include <string.h>

#include "bpf/migrate/task_state.h"
#include "task_state.lskel.h"
#include "userland/lib/loaders/light_skeleton.h"

int task_readers_load(struct task_readers *readers)
{
	static struct task_state *loaded;

	loaded = loaded ?: light_skeleton_load(task_state);
	if (!loaded)
		return -errno;
	if (readers)
		*readers = (struct task_readers){loaded->progs.task_threads.prog_fd,
						 loaded->progs.task_ranges.prog_fd};
	return 0;
}
