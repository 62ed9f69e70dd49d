// SPDX-License-Identifier: GPL-2.0
/* Loads the BPF iterators over threads and mappings; see task_state.h. */
#include "userland/lib/bpf/inspect/task_state.h"

#include <errno.h>
#include <string.h>

#include <bpf/bpf.h>

#include "bpf/migrate/task_state.h"
#include "task_state.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

static struct task_state *loaded;

int task_readers_load(struct task_readers *readers)
{
	LIBBPF_OPTS(bpf_test_run_opts, once);

	if (!loaded && (loaded = light_skeleton_share(task_state)))
		bpf_prog_test_run_opts(loaded->progs.task_find_yama.prog_fd, &once);
	if (!loaded)
		return -errno;
	if (readers)
		*readers = (struct task_readers){loaded->progs.task_threads.prog_fd,
						 loaded->progs.task_ranges.prog_fd};
	return 0;
}

unsigned int task_flags_reader(void)
{
	struct bpf_prog_info info = {0};
	__u32 size = sizeof(info);

	if (task_readers_load(nullptr) < 0)
		return 0;
	return bpf_prog_get_info_by_fd(loaded->progs.task_flags.prog_fd, &info, &size) ? 0 : info.id;
}
