// SPDX-License-Identifier: GPL-2.0
/* Loads the BPF iterators over threads and mappings; see task_state.h. */
#include "userland/lib/loaders/task_state.h"

#include <errno.h>

#include <bpf/libbpf.h>

#include "bpf/migrate/task_state.h"
#include "task_state.skel.h"

int task_readers_load(struct task_readers *readers)
{
	static struct task_state *loaded;

	if (!loaded) {
		libbpf_set_print(NULL);
		loaded = task_state__open_and_load();
	}
	if (!loaded)
		return -errno;
	if (readers)
		*readers = (struct task_readers){bpf_program__fd(loaded->progs.task_threads),
						 bpf_program__fd(loaded->progs.task_ranges)};
	return 0;
}
