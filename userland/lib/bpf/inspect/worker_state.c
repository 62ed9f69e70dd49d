// SPDX-License-Identifier: GPL-2.0
/* See worker_state.h. */
#include "userland/lib/bpf/inspect/worker_state.h"

#include <errno.h>
#include <string.h>

#include <bpf/bpf.h>

#include "bpf/migrate/worker_state.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/bpf/inspect/task_state.h"
#include "worker_state.lskel.h"

static unsigned int id_of(int program)
{
	struct bpf_prog_info info = {0};

	return bpf_prog_get_info_by_fd(program, &info, &(__u32){sizeof(info)}) ? 0 : info.id;
}

/* A forked child has lost the fds of the programs, but it still gets their IDs. */
const struct worker_readers *worker_readers_load(void)
{
	static struct worker_readers readers;
	static struct worker_state *loaded;
	struct task_readers tasks;

	if (loaded)
		return &readers;
	loaded = task_readers_load(&tasks) < 0 ? nullptr : light_skeleton_share(worker_state);
	if (!loaded)
		return nullptr;
	readers.id[READER_PROCESS] = id_of(loaded->progs.worker_process.prog_fd);
	readers.id[READER_VMAS] = id_of(loaded->progs.worker_vmas.prog_fd);
	readers.id[READER_FDS] = id_of(loaded->progs.worker_fds.prog_fd);
	readers.id[READER_RUNNING_FDS] = id_of(loaded->progs.worker_running_fds.prog_fd);
	readers.id[READER_ATTRIBUTES] = id_of(tasks.threads);
	return &readers;
}
