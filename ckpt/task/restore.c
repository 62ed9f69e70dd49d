// SPDX-License-Identifier: GPL-2.0
/* Corrects the differences between the saved task state and that of the restored tasks. See restore.h. */
#include "ckpt/task/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/task/attributes.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"

struct restore {
	struct task_snapshot was, is;
	struct task_snapshot postponed; /* the saved state of the late tasks */
	bool restores_late;
	int read_threads, read_ranges; /* BPF programs */
	struct tracee_syscall_context remote;
	bool changed;
	int refusal; /* the last error of a system call; it matters only if the comparison fails */
};

static void restore_free(struct restore *s)
{
	task_snapshot_free(&s->was);
	task_snapshot_free(&s->is);
	task_snapshot_free(&s->postponed);
	close_fd(&s->read_threads);
	close_fd(&s->read_ranges);
}

/* ---- the two snapshots ---- */

/* The supervisor has loaded the programs before the freeze. */
static int open_readers(struct restore *s, int images)
{
	unsigned int threads, ranges;
	char ids[32] = "";

	if (readlinkat(images, TASKS_READERS_LINK, ids, sizeof(ids) - 1) < 0 ||
	    sscanf(ids, "%u %u", &threads, &ranges) != 2)
		return -ENOENT;
	s->read_threads = task_snapshot_open_bpf_program(threads);
	s->read_ranges = task_snapshot_open_bpf_program(ranges);
	return s->read_threads < 0 || s->read_ranges < 0 ? -errno : 0;
}

/* A thread outside a nested PID namespace can have the same ID as one inside. */
static void keep_application(struct task_snapshot *all)
{
	size_t kept = 0;

	for (size_t i = 0; i < all->threads; i++)
		if (nested_pid_inner(all->thread[i].outer_tid) == all->thread[i].tid)
			all->thread[kept++] = all->thread[i];
	all->threads = kept;
}

static int read_restored(struct restore *s)
{
	int err;

	task_snapshot_free(&s->is);
	err = task_snapshot_read_from_kernel(&s->is, s->read_threads, 0);
	keep_application(&s->is);
	s->is.undos = s->restores_late ? 0 : s->is.undos; /* they belong to the other tasks */
	for (size_t i = 0; !err && i < s->was.ranges; i++)
		if (!i || s->was.range[i].pid != s->was.range[i - 1].pid)
			err = task_snapshot_read_from_kernel(&s->is, s->read_ranges,
							     nested_pid_outer(s->was.range[i].pid));
	task_snapshot_sort(&s->is);
	return err;
}

/* ---- corrections ---- */

static void record(struct restore *s, long result)
{
	s->changed = true;
	if (result < 0)
		s->refusal = (int)result;
}

/* A process may have locked memory before it dropped its privileges, so the limit is lifted meanwhile. */
static struct rlimit lift_lock_limit(pid_t pid)
{
	const struct rlimit none = {RLIM_INFINITY, RLIM_INFINITY};
	struct rlimit old = none;

	prlimit(pid, RLIMIT_MEMLOCK, &none, &old);
	return old;
}

static void reset_lock_limit(pid_t pid, struct rlimit old)
{
	if (old.rlim_cur != RLIM_INFINITY)
		prlimit(pid, RLIMIT_MEMLOCK, &old, nullptr);
}

static void correct_attribute(struct restore *s, const struct task_thread *was, enum task_attribute i)
{
	struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};

	if (i == ATTR_LOCK_FUTURE)
		limit = lift_lock_limit(s->remote.tid);
	record(s, task_attributes[i].set(&s->remote, was, was->value[i]));
	reset_lock_limit(s->remote.tid, limit);
}

static int correct_thread(struct restore *s, const struct task_thread *was)
{
	const struct task_thread *is = task_snapshot_find_thread(&s->is, was->tid);
	int err = is ? tracee_switch_to_thread_by_saved_tid(&s->remote, was->tid) : 0;

	if (err || !is)
		return err;
	for (int i = 0; i < TASK_ATTRIBUTES; i++) {
		/*
		 * A thread that leaves the shared fs_struct copies a umask that may have just been corrected.
		 */
		bool stale = i == ATTR_UMASK && was->value[ATTR_OWN_FS] == 1;

		if (task_attributes[i].set && was->value[i] != TASK_UNKNOWN && is->value[i] != TASK_UNKNOWN &&
		    (was->value[i] != is->value[i] || stale))
			correct_attribute(s, was, i);
	}
	/* The kernel omits the CPUs that this node lacks. If none remains, the thread may use all. */
	if (task_has_cpu_affinity(was))
		sched_setaffinity(s->remote.tid, sizeof(was->cpus), (const cpu_set_t *)was->cpus);
	return 0;
}

/* Returns the range at `*next`, extended by the neighbours that need the same advice, as the stacks of threads do. */
static struct task_range take_ranges(const struct restore *s, size_t *next)
{
	const __u32 singular = RANGE_LOCKED | RANGE_LOCKED_ON_FAULT | RANGE_FLOCK;
	struct task_range all = s->was.range[(*next)++];

	for (; *next < s->was.ranges && !(all.flags & singular) && !all.pkey && !all.policy; ++*next) {
		const struct task_range *r = &s->was.range[*next];

		if (r->pid != all.pid || r->start != all.end || r->flags != all.flags || r->pkey || r->policy)
			break;
		all.end = r->end;
	}
	return all;
}

static int correct_range(struct restore *s, size_t *next)
{
	const struct task_range joined = take_ranges(s, next), *was = &joined;
	struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
	__u32 lacks = task_vma_missing_flags(was, &s->is);
	int err = lacks ? tracee_switch_to_thread_by_saved_tid(&s->remote, was->pid) : 0;

	if (err || !lacks)
		return err;
	if (lacks & (RANGE_LOCKED | RANGE_LOCKED_ON_FAULT))
		limit = lift_lock_limit(s->remote.tid);
	record(s, task_vma_restore_flags(&s->remote, was, lacks));
	reset_lock_limit(s->remote.tid, limit);
	return 0;
}

/* A worker's droppable memory is new. */
static int renew_droppable(struct restore *s, const struct task_range *was)
{
	int err;

	if (was->type != RANGE_DROPPABLE || s->restores_late)
		return 0;
	err = tracee_switch_to_thread_by_saved_tid(&s->remote, was->pid);
	if (!err)
		record(s, task_vma_renew_droppable(&s->remote, was, s->was.guards));
	return err;
}

static int enter_directory(struct tracee_syscall_context *r, const struct task_cwd *d,
			   char error[CKPT_ERROR_MAX])
{
	long err = tracee_switch_to_thread_by_saved_tid(r, d->tid)
			   ?: remote_call(r, SYS_chdir,
					  tracee_copy_syscall_argument(r, d->path, strlen(d->path) + 1));

	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot restore the working directory %.800s of thread %d: %s", d->path, d->tid,
			 strerror((int)-err));
	return (int)err;
}

static int correct(struct restore *s, char error[CKPT_ERROR_MAX])
{
	int err = tasks_restore_sem_undo(&s->remote, &s->was, &s->is, error);

	s->changed = s->was.undos > 0;
	for (size_t i = 0; !err && i < s->was.threads; i++)
		err = correct_thread(s, &s->was.thread[i]);
	for (size_t i = 0; !err && i < s->was.ranges; i++)
		err = renew_droppable(s, &s->was.range[i]);
	for (size_t i = 0; !err && i < s->was.ranges;)
		err = correct_range(s, &i);
	for (size_t i = 0; !err && i < s->was.directories; i++)
		err = enter_directory(&s->remote, &s->was.directory[i], error);
	return err;
}

/* CRIU installs only the guards that it has found, so the other mappings need no search. */
static int read_guards(struct restore *s)
{
	int err = 0;

	for (size_t i = 0; !err && i < s->was.ranges; i++)
		if (s->was.range[i].may_have_guards)
			err = task_snapshot_read_guards(&s->is, &s->was.range[i],
							nested_pid_outer(s->was.range[i].pid));
	if (err == -EINVAL || err == -ENOTTY) /* kernels before Linux 6.15 cannot list them */
		s->was.guards = err = 0;
	return err;
}

static int verify(struct restore *s, char error[CKPT_ERROR_MAX])
{
	int err = (s->changed ? read_restored(s) : 0) ?: read_guards(s) ?: tasks_verify_restored_state(&s->was, &s->is, error);
	size_t len = strlen(error);

	if (err == -EXDEV && s->refusal)
		snprintf(error + len, CKPT_ERROR_MAX - len, " (%s)", strerror(-s->refusal));
	return err;
}

/* ---- the two passes ---- */

static void postpone_late(struct restore *s, const struct late_forked_task_hooks *late)
{
	struct task_snapshot *was = &s->was;
	size_t threads = 0, ranges = 0;

	for (size_t i = 0; i < was->threads; i++)
		if (late->include(was->thread[i].pid))
			task_snapshot_add_thread(&s->postponed, &was->thread[i]);
		else
			was->thread[threads++] = was->thread[i];
	for (size_t i = 0; i < was->ranges; i++)
		if (late->include(was->range[i].pid))
			task_snapshot_add_memory_range(&s->postponed, &was->range[i]);
		else
			was->range[ranges++] = was->range[i];
	was->threads = threads;
	was->ranges = ranges;
}

/* The tracer must exist, and may be a late task. The call fails on a node without Yama, which needs no such permission. */
static int allow_ptracers(struct restore *s, const struct task_snapshot *was)
{
	int err = 0;

	for (size_t i = 0; !err && i < was->threads; i++) {
		const struct task_thread *t = &was->thread[i];

		if (t->ptracer && !(err = tracee_switch_to_thread_by_saved_tid(&s->remote, t->tid)))
			remote_call(&s->remote, SYS_prctl, PR_SET_PTRACER, (unsigned long)t->ptracer);
	}
	return err;
}

static int run_pass(struct restore *s, char error[CKPT_ERROR_MAX])
{
	return read_restored(s) ?: correct(s, error) ?: verify(s, error);
}

static int restore_late(struct restore *s, const struct late_forked_task_hooks *late,
			char error[CKPT_ERROR_MAX])
{
	int err = s->postponed.threads ? tracee_restore_saved_state(&s->remote) ?: late->create(error) : 0;

	err = err ?: allow_ptracers(s, &s->was) ?: allow_ptracers(s, &s->postponed);
	if (err || !s->postponed.threads)
		return err;
	task_snapshot_free(&s->was);
	s->was = s->postponed;
	s->postponed = (struct task_snapshot){0};
	s->restores_late = true;
	return run_pass(s, error);
}

int tasks_finish_restore(int images, const struct late_forked_task_hooks *late, char error[CKPT_ERROR_MAX])
{
	_cleanup_(restore_free) struct restore s = {.read_threads = -1, .read_ranges = -1};
	int err, unfinished;

	*error = '\0';
	err = tasks_restore_file_locks(&s.remote, images, error)
		      ?: task_snapshot_load_from_images(&s.was, images);
	postpone_late(&s, late);
	if (!err && s.was.threads)
		err = open_readers(&s, images) ?: run_pass(&s, error) ?: restore_late(&s, late, error);
	unfinished = tracee_restore_saved_state(&s.remote);
	err = err ?: unfinished;
	if (err && !*error)
		snprintf(error, CKPT_ERROR_MAX, "cannot restore the attributes of the threads: %s",
			 strerror(-err));
	return err;
}
