// SPDX-License-Identifier: GPL-2.0
/*
 * Target side: keeps a migration atomic if the restore worker is killed after the switchover, which orphans CRIU.
 *
 * CRIU resumes the processes if its last notification fails, even if their sockets are still in repair mode.
 * The supervisor therefore holds a duplicate of the worker's connection to CRIU, so that CRIU keeps waiting
 * for the reply. The worker reports "resuming" when only that reply remains. Before this report, the
 * processes have never run and return to the source. After it, the supervisor has handed the streams
 * over, and sends the reply itself.
 */
#include <poll.h>

#include "ckpt/criu/criu.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/migrate/migrate_int.h"

static int criu_socket = -1;
static bool resuming;

void migrate_orphan_watch(int socket)
{
	migrate_orphan_unwatch();
	criu_socket = socket;
}

void migrate_orphan_resuming(void)
{
	resuming = true;
}

bool migrate_is_handed_over(void)
{
	return resuming;
}

void migrate_orphan_unwatch(void)
{
	close_fd(&criu_socket);
	criu_socket = -1;
	resuming = false;
}

/* CRIU and the processes may be activating sockets, so they are frozen first. */
void migrate_silence_copy(void)
{
	_free_ pid_t *pids = nullptr;

	if (migration.phase != TARGET_RESUMES || resuming || run.ns.init <= 0)
		return;
	freeze_namespace();
	pids = app_ns_list_pids(&run.ns);
	ckpt_tcp_repair_enable_on_all_conns(pids);
}

static bool criu_has_exited(void)
{
	struct pollfd p = {.fd = criu_socket, .events = POLLRDHUP};

	return criu_socket < 0 || poll(&p, 1, 0) != 0;
}

enum migrate_copy migrate_orphan_settle(void)
{
	if (!resuming)
		return criu_has_exited() ? COPY_MAY_HAVE_RUN : COPY_NEVER_RAN;
	made_files_forget(migration.dir);
	return criu_complete_orphaned_restore(criu_socket) == 0 ? COPY_RUNS : COPY_MAY_HAVE_RUN;
}
