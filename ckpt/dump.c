// SPDX-License-Identifier: GPL-2.0
/* The steps of a dump and of a pre-copy iteration. The processes run until CRIU freezes them. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "ckpt/external/unix_unaccepted.h"
#include "ckpt/criu/criu.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_links.h"
#include "ckpt/events/events.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/files/written.h"
#include "ckpt/job.h"
#include "ckpt/files/paths.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/tracker.h"
#include "ckpt/processes.h"
#include "ckpt/proc/namespaces.h"
#include "ckpt/task/aio.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/image/call_filter.h"
#include "userland/lib/appfiles/enter_session.h"
#include "userland/lib/kernel/own_processes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/bpf/network/lo_block.h"
#include "ckpt/root/watches.h"
#include "ckpt/root/app_volume.h"

static char *const *migrated_dirs(const struct ckpt_job *j)
{
	return j->copy_data ? j->data : nullptr;
}

/* A program can choose any name, but it never becomes a child of PID 1. */
static bool is_outside_application(const struct ckpt_job *j, pid_t pid)
{
	pid_t worker;

	if (getsid(pid) == getsid(j->root))
		return false;
	worker = process_find_worker(pid);
	return (worker && worker != j->init && procfs_stat(worker).parent == 1) ||
	       process_is_in_session(pid, j->root);
}

/*
 * Returns a 0-terminated list of the dumped processes in this PID namespace. It excludes PID 1, an init
 * that is not migrated, our own session, which contains CRIU, the other workers, and the processes of `netctl enter`.
 */
static pid_t *list_dumped_pids(const struct ckpt_job *j)
{
	pid_t *pids = nullptr, pid;
	size_t n = 0, size = 0;

	proc_each_process(e)
		if ((pid = e.number) > (j->root == j->init ? 1 : j->init) && getsid(pid) != getsid(0) &&
		    !is_outside_application(j, pid)) {
			pids = grow(pids, &size, n * sizeof(pid), sizeof(pid));
			pids[n++] = pid;
		}
	pids = grow(pids, &size, n * sizeof(pid), sizeof(pid));
	pids[n] = 0;
	return pids;
}

/* Repeats the checks now that the processes are frozen, to cover files opened since the first check. */
static int recheck_frozen(struct ckpt_job *j, const pid_t *pids, const pid_t *others)
{
	if (j->root != j->init && !ckpt_can_omit_init_process(pids, j->init, j->root)) {
		j->needs_all = true;
		snprintf(j->error, sizeof(j->error),
			 "the application started a background process just before the freeze");
		return -EAGAIN;
	}
	ckpt_events_frozen(others);
	return ckpt_save_file_owners_and_runtime_files(others, data_dirs_resolve_symlinks(j->data), j->dir,
						       j->temporary, j->shadow, j->error)
		       ?: (j->streams ? called_accept(others, j->error) : 0);
}

/* Loopback packets are dropped only if data could still pass between the two ends of an inner connection. */
static int examine_for_shadow(struct ckpt_job *j, const pid_t *pids, const pid_t *workers,
			      const pid_t *others)
{
	struct inode_set inner = {0};
	int err = fastpath_export_outer(pids, workers, j->dir, &inner, j->error);

	if (err > 0)
		err = lo_block_set(j->lo_block, LO_BLOCK_BOTH);
	err = err ?: inner_sockets_save(others, &inner, j->dir, j->error);
	free(inner.at);
	return err ?: written_files_save(j, others);
}

static enum fastpath_scope export_scope(const struct ckpt_job *j)
{
	if (j->tcp != CKPT_TCP_IMAGES)
		return FASTPATH_FOR_MODULE;
	return j->streams && j->fast_relayed ? FASTPATH_REMOTE_AND_RELAYED : FASTPATH_REMOTE;
}

/* The connections are hidden first, so that the later steps skip these fds. */
static int examine_frozen(struct ckpt_job *j)
{
	_verdicts_ verdicts = worker_verdicts_load(j->dir);
	_free_ pid_t *pids = list_dumped_pids(j),
		     *workers = worker_verdicts_list_worker_pids(&verdicts, PIDS_OF_APPLICATION);
	_free_ pid_t *others = worker_verdicts_list_criu_pids(&verdicts, PIDS_OF_APPLICATION, pids);
	int err = 0;

	if (j->shadow)
		err = examine_for_shadow(j, pids, workers, others);
	else if (j->fastpath)
		err = fastpath_export_sockets(pids, workers, j->dir, export_scope(j), j->error);
	return err ?: recheck_frozen(j, pids, others);
}

static int pack_data(struct ckpt_job *j)
{
	int err;

	if (j->data_stream)
		return data_dirs_write_stream_marker_to_images(j->dir, j->error);
	err = j->rounds ? data_dirs_archive_precopy_round(j->dir, j->dir, migrated_dirs(j), false, true,
							  j->error)
			: data_dirs_archive_to_images(j->dir, migrated_dirs(j), j->error);
	return err ?: data_hardlinks_save_across_dirs(j->dir, migrated_dirs(j), j->error);
}

static int pack_directories(struct ckpt_job *j)
{
	const int err = pack_data(j) ?: data_dirs_save_resolved_paths(j->dir, migrated_dirs(j), j->error);

	return err || !j->own_ipc ? err : dev_shm_archive_to_images(j->dir, j->error);
}

static int tell_tracker(struct ckpt_job *j, enum tracker_news news)
{
	memory_tracker_notify_dump_phase(j->memory, news);
	return 0;
}

static int await_tracker(struct ckpt_job *j)
{
	struct memory_tracker_byte_totals totals = {0};
	const int err = memory_tracker_await_reply(j->memory, &totals, j->error);

	j->memory_before = totals.before;
	j->memory_frozen = totals.frozen;
	j->memory_compared = totals.compared;
	return err;
}

static int check_ipc_still_empty(struct ckpt_job *j)
{
	if (spaces_ipc_empty())
		return 0;
	j->needs_all = true;
	snprintf(j->error, sizeof(j->error),
		 "the application created shared memory, semaphores or a message queue just before the "
		 "freeze");
	return -EAGAIN;
}

/* The check before the migration has refused an incomplete list. */
static void find_watched(struct ckpt_job *j, const pid_t *pids)
{
	bool complete;

	j->watched = fsnotify_list_overlay_watch_paths(pids, j->data, &complete);
}

/*
 * Like criu_finish_or_roll_back(), but returns -EAGAIN if the state of the processes made a step or CRIU give up. The check
 * had accepted the processes just before, so that state is new.
 */
/*
 * COMPAT(0.6): after a downgrade, its library in CRIU saves the filter for listen(). A restored copy has no listener, so the call
 * would fail for ever.
 */
static int disarm_saved_listen_filter(const struct ckpt_job *j)
{
	const struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	_close_ int dir = open(j->dir, O_PATH | O_CLOEXEC),
		    file = openat(dir, "seccomp.img", O_WRONLY | O_CLOEXEC);
	struct sock_filter code[CALL_FILTER_MAX];
	const size_t length = LISTEN_BLOCK_LENGTH * sizeof(*code);
	_free_ unsigned char *image = nullptr;
	size_t size = 0;

	call_filter_write(code, false);
	if (criu_image_read_whole_file(dir, "seccomp.img", &image, &size) < 0)
		return 0;
	for (unsigned char *at = image; (at = memmem(at, size - (size_t)(at - image), code, length));) {
		at += length;
		if (pwrite(file, &allow, sizeof(allow), at - sizeof(allow) - image) < 0)
			return -errno;
	}
	return 0;
}

static int end_dump(struct criu_process *criu, int err)
{
	int result = criu_finish_or_roll_back(criu, err);

	return err == -EAGAIN || (result == -EIO && criu->job->kind != KIND_NO_SPACE) ? -EAGAIN : result;
}

int ckpt_dump_app(struct ckpt_job *j)
{
	_free_ pid_t *running = list_dumped_pids(j);
	bool ipc_left_out = spaces_join(j->root, j->fresh_ipc);
	struct criu_process criu;
	int err;

	ckpt_events_before_dump(j, running);
	find_watched(j, running);
	memory_tracker_pass_flags_reader_to_criu(j->flags_reader);
	if (j->workers)
		setenv(WORKERS_ENV, "1", 1);
	aio_set_bpf_counter_program(j->aio_counter);
	/* CRIU initialises while the application is still running. */
	err = criu_start_process(&criu, j, CRIU_DUMP) ?: criu_run_until_notification(&criu, CRIU_SET_UP);
	if (j->fastpath)
		fastpath_prepare_export(running);
	ckpt_prefault_own_stack_and_heap();
	/* The second pass writes what has changed during the first. */
	err = err ?: app_volume_flush(true, j->error) ?: app_volume_flush(true, j->error);
	err = err ?: j->reached(j, CKPT_READY);
	if (!err) {
		criu_set_realtime_priority(&criu);
		j->frozen_at_ms = realtime_ms();
	}
	/* CRIU freezes all processes here. */
	err = err ?: criu_run_until_notification(&criu, CRIU_ALL_STOPPED) ?: aio_await_idle(0, j->error);
	err = err ?: tell_tracker(j, TRACKER_FROZEN);
	/* The supervisor lists the accept queues next, so they must no longer change. */
	err = err ?: (j->shadow ? 0 : lo_block_set(j->lo_block, LO_BLOCK_BOTH)) ?: j->reached(j, CKPT_FROZEN);
	err = err ?: (ipc_left_out ? check_ipc_still_empty(j) : 0);
	err = err ?: examine_frozen(j) ?: await_tracker(j);
	/* CRIU dumps the processes, and then we add the data directories. */
	err = err ?: criu_run_until_notification(&criu, CRIU_WRITTEN) ?: tell_tracker(j, TRACKER_DUMPED);
	err = err ?: disarm_saved_listen_filter(j) ?: ckpt_events_save(j) ?: pack_directories(j) ?: await_tracker(j);
	err = err ?: app_volume_flush(false, j->error); /* CRIU may have created links there */
	/* The processes stay frozen until it is decided on which node the application resumes. */
	j->criu_socket = criu.sock;
	err = err ?: j->reached(j, CKPT_HELD);
	if (err)
		lo_block_set(j->lo_block, LO_BLOCK_OFF);
	return end_dump(&criu, err);
}

int ckpt_write_precopy_round(struct ckpt_job *j, const char *base, bool memory)
{
	struct criu_process criu;
	int err = 0;

	if (memory) {
		_free_ pid_t *running = list_dumped_pids(j);
		char counter[16];

		snprintf(counter, sizeof(counter), "%u", j->aio_counter);
		setenv(AIO_COUNTER_ENV, counter, 1);
		find_watched(j, running);
		spaces_join(j->root, false);
		ckpt_events_before_round();
		err = end_dump(&criu, criu_start_process(&criu, j, CRIU_SINGLE_PRE_DUMP));
	}
	err = err ?: j->reached(j, CKPT_WRITTEN);
	return err
		       ?: data_dirs_archive_precopy_round(j->dir, base, j->data_stream ? nullptr : j->data,
							  j->rounds == 0, false, j->error);
}
