// SPDX-License-Identifier: GPL-2.0
/* Takes snapshots of task state in the supervisor, for the check and for the images. See tasks.h. */
#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/bpf/inspect/task_state.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"

#define UNREADABLE "cannot read the attributes of the threads with BPF"
#define NEEDS_BPF  "use Linux 6.1 or later with BTF, and without lockdown=confidentiality"

void ckpt_tasks_load_bpf_programs(void)
{
	if (task_readers_load(nullptr) == 0)
		task_probe_landlock_domain_bit();
}

static bool is_listed(pid_t pid, const pid_t *pids)
{
	while (pids && *pids && *pids != pid)
		pids++;
	return pids && *pids;
}

/* Without `whole`, only the mappings remain that need more than mmap() to be restored. */
static int read_ranges(struct task_snapshot *all, int reader, pid_t pid, bool whole)
{
	size_t kept = all->ranges;
	int err = task_snapshot_read_from_kernel(all, reader, pid);

	for (size_t i = kept; !err && i < all->ranges; i++) {
		const struct task_range *r = &all->range[i];

		if (r->type == RANGE_SPECIAL || !(whole || r->flags || r->pkey || r->policy))
			continue;
		if (whole && r->may_have_guards)
			err = task_snapshot_read_guards(all, r, pid);
		all->range[kept] = *r;
		all->range[kept++].may_have_guards &= whole;
	}
	all->ranges = kept;
	return err;
}

/* The snapshot gets all mappings of the processes in `whole`, which may be NULL. */
static int read_tasks(struct task_snapshot *all, const pid_t *pids, const pid_t *whole)
{
	struct task_readers readers;
	int err = task_readers_load(&readers);

	for (const pid_t *p = pids; !err && p && *p; p++)
		err = task_snapshot_read_from_kernel(all, readers.threads, *p)
			      ?: read_ranges(all, readers.ranges, *p, is_listed(*p, whole));
	task_snapshot_sort(all);
	task_snapshot_classify_mmap_file_locks(all, pids);
	return err;
}

void ckpt_tasks_check_restorable(struct migration_check *c)
{
	_tasks_ all = {0};
	int err = read_tasks(&all, c->pids, nullptr);
	char reason[128];

	if (!err) {
		task_snapshot_check_restorable(c, &all);
		return;
	}
	snprintf(reason, sizeof(reason), UNREADABLE ": %s", strerror(-err));
	migration_check_add(c, KIND_NO_PRIVILEGE, c->root, -1, "", reason, NEEDS_BPF);
}

/* ---- CPUs and NUMA nodes ---- */

/*
 * A thread that may use all the CPUs that the node's init may use has not been pinned. It must get the
 * default of the target, which may have more CPUs.
 */
static void forget_default_affinity(struct task_snapshot *all)
{
	__u64 usual[TASK_CPU_WORDS] = {0};

	sched_getaffinity(1, sizeof(usual), (cpu_set_t *)usual);
	for (size_t i = 0; i < all->threads; i++) {
		__u64 *cpus = all->thread[i].cpus, excluded = 0;

		for (int word = 0; word < TASK_CPU_WORDS; word++)
			excluded |= usual[word] & ~cpus[word];
		if (!excluded)
			memset(cpus, 0, sizeof(usual));
	}
}

static json_t *numbers_in(const __u64 *mask, int words)
{
	json_t *numbers = json_array();

	for (int i = 0; i < words * 64; i++)
		if (mask[i / 64] >> i % 64 & 1)
			json_array_append_new(numbers, json_integer(i));
	return numbers;
}

json_t *ckpt_tasks_read_cpu_numa_needs(const pid_t *pids)
{
	__u64 cpus[TASK_CPU_WORDS] = {0}, nodes = 0;
	_tasks_ all = {0};

	read_tasks(&all, pids, nullptr); /* ckpt_tasks_check_restorable() reports a failure */
	forget_default_affinity(&all);
	for (size_t i = 0; i < all.threads; i++) {
		for (int word = 0; word < TASK_CPU_WORDS; word++)
			cpus[word] |= all.thread[i].cpus[word];
		nodes |= all.thread[i].value[ATTR_POLICY_NODES];
	}
	for (size_t i = 0; i < all.ranges; i++)
		nodes |= all.range[i].policy_nodes;
	return json_pack("{so so}", "cpus", numbers_in(cpus, TASK_CPU_WORDS), "nodes", numbers_in(&nodes, 1));
}

/* ---- saving ---- */

static ssize_t read_link(pid_t tid, const char *name, char target[PATH_MAX])
{
	char path[64];
	ssize_t len;

	snprintf(path, sizeof(path), "/proc/%d/%s", tid, name);
	len = readlink(path, target, PATH_MAX - 1);
	target[len < 0 ? 0 : len] = '\0';
	return len;
}

/* The thread itself will call chdir(), so the path must be relative to its root directory. */
static void add_directory(struct task_snapshot *all, const struct task_thread *t)
{
	char cwd[PATH_MAX], root[PATH_MAX];
	ssize_t len = read_link(t->outer_tid, "root", root);

	read_link(t->outer_tid, "cwd", cwd);
	if (len <= 1 || strncmp(cwd, root, (size_t)len) != 0)
		len = 0;
	task_snapshot_add_cwd(all, t->tid, cwd[len] ? cwd + len : "/");
}

/* The application's timers do not count the freeze, so the periods that they have missed during it are no loss. */
static void forget_overruns_of_freeze(struct task_snapshot *all, int64_t frozen_at_ms)
{
	const int64_t frozen_ms = realtime_ms() - frozen_at_ms;

	for (struct task_thread *t = all->thread; t < all->thread + all->threads; t++)
		if (t->overrun_ms != OVERRUN_OLD && t->overrun_ms <= frozen_ms + 1)
			t->traits &= ~(1U << TRAIT_TIMER_OVERRUN);
}

static int refuse_late(const pid_t *pids, const struct task_snapshot *all, json_t *losses,
		       char error[CKPT_ERROR_MAX])
{
	struct migration_check c = {.refusals = json_array(), .notes = losses, .pids = pids};
	json_t *first;

	task_snapshot_check_restorable(&c, all);
	first = json_array_get(c.refusals, 0);
	if (first)
		snprintf(error, CKPT_ERROR_MAX, "%s: %s", field_string(first, "reason"),
			 field_string(first, "remedy"));
	json_decref(c.refusals);
	return first ? -EPERM : 0;
}

static int write_tasks(const struct task_snapshot *all, const char *images, char error[CKPT_ERROR_MAX])
{
	char path[PATH_MAX];
	FILE *file;

	snprintf(path, sizeof(path), "%s/" TASKS_FILE, images);
	file = fopen(path, "we");
	if (file)
		task_snapshot_write_text(all, file);
	if (file && !(ferror(file) | (fclose(file) != 0)))
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot write %.900s: %s", path, strerror(errno));
	return -ENOSPC;
}

int ckpt_tasks_save_snapshot(const pid_t *pids, const pid_t *of_criu, const char *images,
			     int64_t frozen_at_ms, json_t *losses, char error[CKPT_ERROR_MAX])
{
	_tasks_ all = {0};
	int err = read_tasks(&all, pids, of_criu);

	if (err)
		snprintf(error, CKPT_ERROR_MAX, UNREADABLE ": %s", strerror(-err));
	forget_overruns_of_freeze(&all, frozen_at_ms);
	err = err ?: refuse_late(pids, &all, losses, error);
	if (err)
		return err;
	forget_default_affinity(&all);
	for (size_t i = 0; i < all.threads; i++)
		if (all.thread[i].value[ATTR_OWN_FS] == 1)
			add_directory(&all, &all.thread[i]);
	for (size_t i = 0; i < all.ranges; i++) /* the target acts only on RANGE_FLOCK */
		all.range[i].flags &= ~(__u32)(RANGE_FILE_LOCK | RANGE_POSIX_LOCK);
	return write_tasks(&all, images, error);
}

/* ---- on the target ---- */

static unsigned int program_id(int fd)
{
	struct bpf_prog_info info = {0};
	__u32 len = sizeof(info);

	return bpf_obj_get_info_by_fd(fd, &info, &len) < 0 ? 0 : info.id;
}

int ckpt_tasks_pass_bpf_progs_to_criu(const char *images, char error[CKPT_ERROR_MAX])
{
	struct task_readers readers;
	char path[PATH_MAX], ids[32];
	int err = task_readers_load(&readers);

	if (!err) {
		snprintf(path, sizeof(path), "%s/" TASKS_READERS_LINK, images);
		snprintf(ids, sizeof(ids), "%u %u", program_id(readers.threads), program_id(readers.ranges));
		unlink(path); /* left by an earlier attempt */
		err = symlink(ids, path) < 0 ? -errno : 0;
	}
	if (err)
		snprintf(error, CKPT_ERROR_MAX, UNREADABLE " on the target node: %s", strerror(-err));
	return err;
}
