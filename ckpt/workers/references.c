// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the processes that an open file names: as its owner, as the peer of a socket, or in /proc. CRIU restores
 * such files before the workers exist, so these processes cannot be workers. See draft.h.
 */
#include "ckpt/memory/tracker_int.h"
#include "ckpt/workers/draft.h"
#include "userland/lib/util/cleanup.h"

static VECTOR(pid_t) named;

static void add_named(pid_t pid)
{
	if (pid && (!named.n || named.at[named.n - 1] != pid))
		vector_push(named, pid);
}

void worker_scan_fds_for_pid_references(const pid_t *pids, enum worker_activity activity)
{
	_cleanup_(worker_snapshot_free) struct worker_process_snapshot state = {0};

	vector_reserve(named, 1);
	for (named.n = 0; *pids; pids++) {
		worker_snapshot_read_fds(&state, *pids, activity);
		vector_each(f, state.fds) {
			add_named(f->owner);
			add_named(f->subject);
		}
	}
	qsort(named.at, named.n, sizeof(*named.at), tracker_compare_pids);
}

bool worker_pid_is_referenced_by_fd(pid_t inner)
{
	return named.n && bsearch(&inner, named.at, named.n, sizeof(*named.at), tracker_compare_pids);
}
