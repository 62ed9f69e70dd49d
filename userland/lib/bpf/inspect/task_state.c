// SPDX-License-Identifier: GPL-2.0
/* Loads the BPF iterators over threads and mappings; see task_state.h. */
#include "userland/lib/bpf/inspect/task_state.h"

#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "bpf/migrate/task_state.h"
#include "task_state.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"

static struct task_state *loaded;

static bool find_yama_list(const struct task_state *programs)
{
	LIBBPF_OPTS(bpf_test_run_opts, run);

	return bpf_prog_test_run_opts(programs->progs.task_find_yama.prog_fd, &run) == 0 && run.retval;
}

/* The search succeeds once for the whole node. Another supervisor's search can disturb it. */
static bool can_read_ptracers(const struct task_state *programs)
{
	constexpr int ATTEMPTS = 5;
	bool found = access("/proc/sys/kernel/yama", F_OK) < 0 || find_yama_list(programs);
	_close_ int tracing =
		found ? -1 : bpf_raw_tracepoint_open("kmalloc", programs->progs.task_see_relation.prog_fd);

	for (int i = 0; tracing >= 0 && !found && i < ATTEMPTS; i++) {
		find_yama_list(programs);
		prctl(PR_SET_PTRACER, getpid());
		found = find_yama_list(programs);
		prctl(PR_SET_PTRACER, 0);
	}
	return found;
}

int task_readers_load(struct task_readers *readers)
{
	static bool is_complete;

	loaded = loaded ?: light_skeleton_share(task_state);
	if (!loaded)
		return -errno;
	is_complete = is_complete || can_read_ptracers(loaded);
	if (!is_complete)
		return -ENOENT;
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
