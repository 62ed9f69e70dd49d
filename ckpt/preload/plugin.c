// SPDX-License-Identifier: GPL-2.0
/*
 * Makes the preloaded library a CRIU plugin as well. CRIU loads every .so file in CRIU_LIBS_DIR and looks for
 * the table CR_PLUGIN_DESC. The constants come from criu-plugin.h.
 */
#include "ckpt/preload/plugin.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/pidfd.h>
#include <unistd.h>

#include "ckpt/criu/criu.h"
#include "ckpt/events/preload.h"
#include "ckpt/events/proc_files.h"
#include "ckpt/memory/target/receiver.h"
#include "ckpt/preload/memory/memory.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/peers.h"
#include "ckpt/preload/sockets/listeners.h"
#include "ckpt/preload/sockets/waiting.h"
#include "ckpt/preload/tasks/workers.h"
#include "ckpt/task/restore.h"
#include "ckpt/workers/target/fork.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/fault_point.h"

#define PLUGIN_VERSION 0x200

enum { DUMP_UNIX, RESTORE_UNIX, DUMP_FILE, RESTORE_FILE, RESUME_LATE = 9, HOOKS };

static void silence_sockets_of(pid_t pid)
{
	_close_ int process = pidfd_open(pid, 0);
	const int on = 1;

	proc_each_fd(e, pid) {
		_close_ int fd = pidfd_getfd(process, e.number, 0);

		setsockopt(fd, IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on));
	}
}

/*
 * The connections are already active, and they continue on the source. In repair mode they close without a
 * FIN or RST. All processes are covered before the first is killed, because that may end the others.
 */
static void silence_sockets(void)
{
	proc_each_process(e)
		if (e.number != getpid())
			silence_sockets_of(e.number);
}

static bool is_forking;

static int fork_workers(char error[CKPT_ERROR_MAX])
{
	is_forking = true;
	return workers_fork_from_restored_parents(memory_get_worker_pages_area()->base,
						  memory_get_worker_pages_area()->pages,
						  workers_keep_stopped_until_parent_detach, error)
		       ?: fault_point("workers", error, CKPT_ERROR_MAX);
}

/* A difference that `verify` has found is a bug, so it does not lead to another attempt. */
static int restore_tasks(int images, char error[CKPT_ERROR_MAX])
{
	char cause[CKPT_ERROR_MAX] = "the images lack its attributes";
	const int err = tasks_finish_restore(
		images, &(struct late_forked_task_hooks){workers_image_contains_pid, fork_workers}, error);

	if (err ? !is_forking || err == -EBADMSG : is_forking || !workers_exist_in_image())
		return err;
	if (err)
		snprintf(cause, sizeof(cause), "%s", error);
	snprintf(error, CKPT_ERROR_MAX, "a worker process was not restored: %.900s", cause);
	if (symlinkat(".", images, CRIU_WORKERS_LINK) < 0)
		perror(error);
	return err ?: -EPROTO;
}

/* The workers must exist, because their descriptions refer to the unchanged memory of their parents. */
static int reseed(int images, char error[CKPT_ERROR_MAX])
{
	return getenv(CRIU_REPEATS_ENV) ? tasks_reseed_openssl(images, error) : 0;
}

static const struct completion_step {
	const char *name;
	int (*run)(int images, char error[CKPT_ERROR_MAX]);
} steps[] = {
	{"pages", memory_remap_received_pages},
	{"proc-files", procfs_fds_reopen_after_restore},
	{"listeners", listeners_return_to_creators},
	{"accept-queues", waiting_clients_connect},
	{"descriptions", workers_load_descriptions},
	{"tasks", restore_tasks},
	{"generators", reseed},
};

static int complete_processes(int images, char error[CKPT_ERROR_MAX])
{
	int err = 0;

	for (size_t i = 0; !err && i < ARRAY_SIZE(steps); i++)
		err = steps[i].run(images, error) ?: fault_point(steps[i].name, error, CKPT_ERROR_MAX);
	return err;
}

/*
 * CRIU calls this for each process when all are complete and stopped; the first call handles all of them.
 * CRIU ignores errors this late, so after a failure the processes are killed here.
 */
static int resume_late(int pid)
{
	static enum { PENDING, RESTORED, FAILED } state;
	char error[CKPT_ERROR_MAX];

	if (state == PENDING) {
		state = complete_processes(criu_get_image_dir(), error) ? FAILED : RESTORED;
		if (state == FAILED && symlinkat(error, criu_get_image_dir(), CRIU_FAILURE_LINK) < 0)
			perror(error);
		if (state == FAILED) {
			silence_sockets();
			workers_kill_stopped();
		}
	}
	if (state == FAILED)
		kill(pid, SIGKILL);
	else
		hook_record(HOOK_PLUGIN_COMPLETION);
	return 0;
}

static int restore_socket(int inode)
{
	_close_ int fd = plugin_restore_relayed_unix_socket(inode);

	return fd < 0 ? fd : peercred_restore_on_listener(fd, (unsigned int)inode) ?: take_fd(fd);
}

static int begin(int stage)
{
	hook_record(HOOK_PLUGIN_START);
	return 0;
}

/* After a failed restore, CRIU kills only the processes that it knows. */
static void end(int stage, int result)
{
	if (getenv(EVENTS_LOAD_ENV))
		workers_kill_stopped();
}

EXPORTED struct {
	const char *name;
	int (*init)(int stage);
	void (*exit)(int stage, int result);
	unsigned int version, max_hooks;
	void *hooks[HOOKS];
} CR_PLUGIN_DESC = {
	.name = "netssi",
	.init = begin,
	.exit = end,
	.version = PLUGIN_VERSION,
	.max_hooks = HOOKS,
	.hooks = {[DUMP_UNIX] = (void *)plugin_dump_relayed_unix_socket,
		  [RESTORE_UNIX] = (void *)restore_socket,
		  [RESTORE_FILE] = (void *)plugin_restore_relayed_pipe_end,
		  [RESUME_LATE] = (void *)resume_late},
};
