// SPDX-License-Identifier: GPL-2.0
/* Checks the named pipes for which threads wait in open(). The call is repeated on the target, which must have the path. */
#include "ckpt/check/blockers/check_events.h"
#include "ckpt/check/check.h"
#include "ckpt/proc/files.h"
#include "ckpt/sockets/unix/file_servers.h"
#include "userland/lib/kernel/awaited_pipe.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"

static bool is_remote(const char *path)
{
	json_auto_t *points = file_servers_list(0);

	return file_servers_have(points, 0, path);
}

/* Returns false if ssi-streams cannot provide the pipe. */
static bool check_thread(struct migration_check *c, pid_t pid, pid_t thread)
{
	char path[PATH_MAX] = "";
	struct ckpt_process_fd f = {.pid = pid, .fd = -1, .link = path};
	int access;
	_close_ int file = awaited_pipe_open(thread, is_remote, &access);

	if (fstat(file, &f.st) < 0 || readlink(fd_path(file).text, path, sizeof(path) - 1) < 0)
		return false;
	if (files_path_is_in_data_dirs(c->data, path) || streams_is_job_server(path) ||
	    sandbox_is_private(path))
		return true;
	if (node_names_has(path))
		return false;
	check_add_outside_pipe(c, &f);
	return true;
}

/* A thread that opens its pipe in a loop may have left the call during the examination. */
static bool is_relayable(struct migration_check *c, pid_t pid, pid_t thread)
{
	constexpr int ATTEMPTS = 5;

	for (int i = 0; i < ATTEMPTS; i++)
		if (!awaited_pipe_exists(thread) || check_thread(c, pid, thread))
			return true;
	return false;
}

void check_awaited_pipes(struct migration_check *c)
{
	for (const pid_t *p = c->pids; *p; p++)
		proc_each_thread(e, *p)
			if (!is_relayable(c, *p, e.number))
				migration_check_add(
					c, KIND_CONNECTIONS, *p, -1, "",
					"a process waits to open a named pipe, whose other users would stay "
					"on this node",
					"make the program keep the pipe open, as with `exec 3<>PIPE`");
}

static bool awaits(pid_t thread, const struct stat *pipe)
{
	int access;
	_close_ int file = awaited_pipe_exists(thread) ? awaited_pipe_open(thread, is_remote, &access) : -1;
	struct stat st;

	return file >= 0 && fstat(file, &st) == 0 && st.st_dev == pipe->st_dev && st.st_ino == pipe->st_ino;
}

bool check_is_pipe_awaited_outside(const struct migration_check *c, const struct stat *pipe)
{
	proc_each_process(process) {
		const pid_t *own = c->pids;

		while (*own && *own != process.number)
			own++;
		if (*own)
			continue;
		proc_each_thread(thread, process.number)
			if (awaits(thread.number, pipe))
				return true;
	}
	return false;
}
