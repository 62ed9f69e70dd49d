// SPDX-License-Identifier: GPL-2.0
/* The steps of a restore. The restored processes stay stopped until this node is confirmed as their owner. */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/criu/adopt.h"
#include "ckpt/criu/criu.h"
#include "ckpt/criu/oom_score.h"
#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_links.h"
#include "ckpt/events/events.h"
#include "ckpt/external/closed_pipes.h"
#include "ckpt/external/home_names.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/files/round_files.h"
#include "ckpt/files/written.h"
#include "ckpt/images/images.h"
#include "ckpt/job.h"
#include "ckpt/memory/target/receiver.h"
#include "ckpt/external/listeners.h"
#include "ckpt/criu/fixups.h"
#include "ckpt/files/paths.h"
#include "ckpt/external/pipes.h"
#include "ckpt/processes.h"
#include "ckpt/root/sandbox_mounts.h"
#include "ckpt/sockets/unix/peer_plan.h"
#include "ckpt/sockets/state.h"
#include "ckpt/sockets/inet/windows.h"
#include "ckpt/task/tasks.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "ckpt/root/cache.h"
#include "ckpt/root/mount.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/fault_point.h"

static char *const *migrated_dirs(const struct ckpt_job *j)
{
	return j->copy_data ? j->data : nullptr;
}

/* ---- PIDs: CRIU's helpers must not take a PID that is being restored ---- */

#define LAST_PID     "/proc/sys/kernel/ns_last_pid" /* PID allocation continues after this value */
#define MIN_LAST_PID 3 /* PIDs that every application has used: PID 1, init and the program */

/*
 * Makes new PIDs start above ours. Returns the application's last PID, from which its allocation continues
 * later.
 */
static long skip_pids_past_self(void)
{
	const long last = value_read("", MIN_LAST_PID, LAST_PID);

	value_write(getpid(), LAST_PID);
	return last < getpid() ? last
			       : MIN_LAST_PID; /* the value was left by an earlier worker that was killed */
}

/* ---- preparing images, files and directories for CRIU ---- */

/* Patches the images for cases that CRIU would restore incorrectly. */
static int patch_images(struct ckpt_job *j)
{
	int err = ckpt_patch_mappings_noreserve(j->dir);

	err = err ?: ckpt_patch_pagemaps_for_old_criu(j->dir) ?: ckpt_tasks_patch_apparmor_caps(j->dir);
	err = err ?: socket_state_patch_criu_images(j->dir);
	err = err ?: (nested_pids() ? 0 : adopt_mark(j->dir, j->root));
	if (err < 0)
		snprintf(j->error, sizeof(j->error), "cannot read the process images: %s", strerror(-err));
	else
		ckpt_patch_interrupted_polls_in_images(j->dir);
	return err ?: ckpt_events_patch(j);
}

/*
 * Stages the data directories and lets the supervisor swap them in. A child then syncs them to disk while
 * CRIU works.
 */
static int place_directories(struct ckpt_job *j, pid_t *syncs)
{
	int err = 0;

	if (!j->copy_data || !*j->data)
		return 0;
	if (!data_dirs_images_have_stream_marker(j->dir))
		err = j->rounds ? data_dirs_apply_precopy_round(j->dir, j->data, false, true, j->error)
				: data_dirs_extract_to_staging(j->dir, j->data, j->error);
	err = err ?: data_hardlinks_restore_across_dirs(j->dir, j->data, j->error) ?: j->reached(j, CKPT_UNPACKED);
	if (err)
		return err;
	*syncs = fork();
	if (*syncs == 0) {
		close_range(3, ~0U,
			    0); /* CRIU reads its first image until every writer has closed that FIFO */
		_exit(data_dirs_sync_to_disk(j->data) < 0);
	}
	return *syncs < 0 ? -errno : 0;
}

/* After this step, no user can redirect CRIU to other files. */
static int fix_names(struct ckpt_job *j)
{
	json_auto_t *of_round = round_files_load(j->dir);
	json_t *program = of_round ?: j->program;
	int err = ckpt_resolve_file_paths_in_images(j->dir, migrated_dirs(j), program, j->error);

	err = err ?: workers_resolve_target_file_paths(j->dir, migrated_dirs(j), program, j->error);
	if (!err && j->streams &&
	    (err = unix_listeners_mark_external_in_images(j->dir, j->streams)
			   ?: external_pipes_patch_images(j->dir)) < 0)
		snprintf(j->error, sizeof(j->error), "cannot update the sockets and pipes in the images: %s",
			 strerror(-err));
	if (!err && (err = closed_pipes_restore(j->streams, j->dir)) < 0)
		snprintf(j->error, sizeof(j->error),
			 "cannot provide a named pipe that the application reads: %s", strerror(-err));
	err = err ?: ckpt_reserve_unix_socket_paths(j->dir, j->error);
	if (!err && (err = socket_state_mark_bound_names(j->dir)) < 0)
		snprintf(j->error, sizeof(j->error), "cannot keep the names of the UNIX sockets: %s",
			 strerror(-err));

	if (!err && (err = ckpt_set_mounts_nosymfollow(true)) < 0)
		snprintf(j->error, sizeof(j->error), "cannot disable symbolic links for the restore: %s",
			 strerror(-err));
	return err;
}

/* Without CRIU, nothing reads the memory stream, and the source would wait for its timeout. */
static int start_criu(struct ckpt_job *j, struct criu_process *criu)
{
	const int err = criu_start_process(criu, j, CRIU_RESTORE);

	if (err && *j->error && j->memory >= 0)
		memory_refuse_stream(j->memory, j->error);
	return err;
}

/* CRIU creates a nested PID namespace, whose /proc must be mounted before the processes open their files. */
static int mount_nested_proc(struct ckpt_job *j, struct criu_process *criu)
{
	int err = nested_pids() ? criu_run_until_notification(criu, CRIU_FORKED) : 0;

	if (err || !nested_pids())
		return err;
	j->init = j->root = criu->root;
	return rootfs_mount_proc(j->root, true, j->error);
}

/* ---- restored, stopped processes ---- */

static int wait_for_sync(struct ckpt_job *j, pid_t syncs)
{
	int status = 0;

	while (syncs && waitpid(syncs, &status, 0) < 0)
		if (errno != EINTR) {
			status = -1;
			break;
		}
	if (!status)
		return 0;
	snprintf(j->error, sizeof(j->error), "cannot sync the data directories to disk");
	return -EIO;
}

static int check_init_alive(struct ckpt_job *j)
{
	if (j->root == j->init || getppid() == j->init)
		return 0;
	snprintf(j->error, sizeof(j->error), "ssi-init exited before the application could resume");
	return -ECHILD;
}

static int exit_at_once(void *arg)
{
	return 0;
}

/*
 * An ssi-init that was started before the restore joins the namespaces that CRIU created when one of its
 * children exits. CRIU is such a child, but exits some time after the program resumes, and orphans that
 * ssi-init adopts in between could not be migrated. Give ssi-init a child that exits at once.
 */
static void let_init_join(const struct ckpt_job *j)
{
	static char stack[16384] __attribute__((aligned(16)));

	if (j->root != j->init) /* copying the address space would add to the freeze */
		clone(exit_at_once, stack + sizeof(stack), CLONE_PARENT | CLONE_VM | CLONE_FILES | SIGCHLD,
		      nullptr);
}

#define PIDS_MAX 4096 /* maximum number of processes watched */

/* Opens pidfds for init and for every process in the images. Each becomes readable when its process exits. */
static size_t watch_processes(const struct ckpt_job *j, struct pollfd *fd, size_t max)
{
	size_t n = 0;
	int pid, end;

	if (j->root != j->init)
		fd[n++] = (struct pollfd){.fd = pidfd_open(j->init, 0), .events = POLLIN};
	dir_each(e, opendir(j->dir))
		if (n < max && sscanf(e.name, "ids-%d.img%n", &pid, &end) == 1 && !e.name[end])
			fd[n++] =
				(struct pollfd){.fd = pidfd_open(nested_pid_outer(pid), 0), .events = POLLIN};
	return n;
}

int ckpt_restore_wait_for_fd_or_exit(struct ckpt_job *j, int word)
{
	_free_ struct pollfd *fd = must(calloc(PIDS_MAX + 2, sizeof(*fd)));
	size_t n = watch_processes(j, fd + 2, PIDS_MAX) + 2;

	fd[0] = (struct pollfd){.fd = word, .events = POLLIN};
	fd[1] = (struct pollfd){.fd = j->criu_socket, .events = POLLRDHUP};
	while (poll(fd, n, -1) < 0 && errno == EINTR)
		;
	for (size_t i = 1; i < n; i++) {
		if (fd[i].revents)
			snprintf(j->error, sizeof(j->error),
				 "%s exited before the application could resume; check that the node has "
				 "enough memory",
				 i == 1 ? "CRIU" : "a restored process");
		if (i > 1 && fd[i].fd >= 0)
			close(fd[i].fd);
	}
	return *j->error ? -ECHILD : 0;
}

/* ---- the steps from CRIU's first image to the hand-over ---- */

struct restore {
	struct ckpt_job *job;
	struct criu_process criu;
	pid_t syncs;
	long last_pid;
	bool is_confirmed; /* this node owns the application */
};

static int build_processes(struct restore *r)
{
	criu_set_realtime_priority(&r->criu);
	return mount_nested_proc(r->job, &r->criu) ?: criu_run_until_notification(&r->criu, CRIU_RESTORED);
}

static int await_fast_sockets(struct restore *r)
{
	return fastpath_restore_await_sockets_installed(r->job->error);
}

static int restore_oom_scores(struct restore *r)
{
	return oom_score_restore(r->job->dir, r->job->error);
}

static int load_events(struct restore *r)
{
	return ckpt_events_load(r->job);
}

static int await_disk_and_init(struct restore *r)
{
	let_init_join(r->job);
	return wait_for_sync(r->job, r->syncs) ?: check_init_alive(r->job);
}

static int await_switchover(struct restore *r)
{
	int err;

	r->job->criu_socket = r->criu.sock;
	err = r->job->reached(r->job, CKPT_HELD);
	r->is_confirmed = !err;
	return err;
}

/* CRIU ends the repair mode of the connections, and runs the steps in preload/plugin.c. */
static int complete_processes(struct restore *r)
{
	const int err = criu_run_until_notification(&r->criu, CRIU_COULD_RUN);

	value_write(r->last_pid, LAST_PID); /* the images of older releases have no better value */
	if (!err)
		ckpt_events_continue_pids(r->job);
	return err;
}

/* CRIU unlinks files by path up to this point, but uses no paths after it. */
static int finish_mounts(struct restore *r)
{
	ckpt_set_mounts_nosymfollow(false);
	return sandbox_apply_mount_attrs(r->job->error);
}

static int activate_connections(struct restore *r)
{
	const int err = r->job->reached(r->job, CKPT_COULD_RUN);

	if (err)
		return err;
	if (r->job->tcp == CKPT_TCP_IMAGES)
		windows_announce(r->job->dir);
	fastpath_activate_restored_sockets();
	return 0;
}

/* Work that can fail belongs here at the latest. After a failure, the application returns to the source unchanged. */
static const struct late_step {
	const char *name;
	int (*run)(struct restore *r);
} late_steps[] = {
	{"processes", build_processes},	      {"fast-path", await_fast_sockets},
	{"oom-scores", restore_oom_scores},   {"events", load_events},
	{"disk", await_disk_and_init},	      {"switchover", await_switchover},
	{"completion", complete_processes},   {"mounts", finish_mounts},
	{"activation", activate_connections},
};

static int run_late_steps(struct restore *r)
{
	int err = 0;

	for (size_t i = 0; !err && i < ARRAY_SIZE(late_steps); i++)
		err = late_steps[i].run(r) ?: fault_point(late_steps[i].name, r->job->error, CKPT_ERROR_MAX);
	/* CRIU ignores a refusal at its last point, and would resume the processes. */
	if (err && r->is_confirmed && r->criu.waits)
		r->job->reached(r->job, CKPT_FAILED);
	return err;
}

/* ---- the restore sequence ---- */

int ckpt_restore_app(struct ckpt_job *j)
{
	struct restore r = {.job = j};
	int err;

	if (j->own_ipc && unshare(CLONE_NEWIPC) < 0) {
		snprintf(j->error, sizeof(j->error), "cannot create an IPC namespace for the application: %s",
			 strerror(errno));
		return -EAGAIN;
	}
	err = rootfs_mount_data_independent_parts(j->error);
	if (err)
		return err;
	rootfs_load_files_into_page_cache(j->executed);
	r.last_pid = skip_pids_past_self();
	ckpt_events_before_restore(j);
	j->reached(j, CKPT_PREPARED);
	/* CRIU proceeds as far as it can without images. */
	err = start_criu(j, &r.criu);
	close_fd(&j->memory); /* the source must notice if CRIU exits */
	ckpt_prefault_own_stack_and_heap();
	err = err ?: j->reached(j, CKPT_READY);
	/*
	 * The images have arrived. Prepare everything that the processes need, and then give CRIU its first
	 * image.
	 */
	if (!err && j->own_ipc)
		err = dev_shm_extract_from_images(j->dir, j->error);
	err = err ?: patch_images(j) ?: home_sockets_create_proxies(j);
	err = err ?: ckpt_create_target_runtime_files(j->dir, j->shadow, j->error);
	err = err ?: place_directories(j, &r.syncs) ?: rootfs_mount_volume_and_assemble_root(j->error) ?: sandbox_bind_mounts(j->error);
	err = err ?: (j->shadow ? written_files_verify(j) : 0);
	err = err ?: fix_names(j) ?: ckpt_check_file_locks_available(j->dir, j->error);
	err = err ?: peercred_plan_build_from_images(j->dir, j->error);
	err = err ?: fastpath_restore_begin_connecting(j->dir, j->tcp, j->error);
	err = err ?: run_late_steps(&r) ?: j->reached(j, CKPT_RESUMES);
	err = err ?: criu_run_until_notification(&r.criu, CRIU_RUNS) ?: j->reached(j, CKPT_RUNS);
	return criu_finish_or_roll_back(&r.criu, err);
}

int ckpt_apply_precopy_data_dir_changes(struct ckpt_job *j, unsigned int upto)
{
	char path[PATH_MAX];
	int err = 0;

	for (unsigned int i = j->rounds; !err && i < upto; i++) {
		precopy_round_build_dir_path(path, sizeof(path), j->dir, i + 1);
		err = data_dirs_apply_precopy_round(path, j->data, i == 0, false, j->error);
	}
	return err;
}
