// SPDX-License-Identifier: GPL-2.0
/* Compares the attributes of a child with those of its parent, and runs the other steps. See draft.h. */
#include <linux/capability.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "ckpt/memory/source/sharing.h"
#include "ckpt/memory/source/tracker_int.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define HELPER_FDS 4 /* the target needs them in the parent and in each worker */

/* ---- the parent ---- */

static bool is_described_line(const char *line)
{
	static const char *const keys[] = {
		"Name:", "Umask:",	 "State:",    "Tgid:",	       "Ngid:",	  "Pid:",
		"PPid:", "TracerPid:",	 "Uid:",      "Gid:",	       "FDSize:", "Groups:",
		"NS",	 "Vm",		 "Rss",	      "HugetlbPages:", "Sig",	  "ShdPnd:",
		"Cap",	 "Cpus_allowed", "voluntary", "nonvoluntary"};

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		if (strncmp(line, keys[i], strlen(keys[i])) == 0)
			return true;
	return false;
}

/* Returns the security label, and the other lines of status. These include the fields of newer kernels. */
static char *read_status(pid_t pid)
{
	_procfs_ struct procfs status = procfs_open(pid, "status"), label = procfs_open(pid, "attr/current");
	char *text = nullptr;
	size_t size;
	FILE *out = must(open_memstream(&text, &size));

	while (procfs_next_line(&status))
		if (!is_described_line(status.line))
			fputs(status.line, out);
	if (procfs_next_line(&label))
		fputs(label.line, out);
	fclose(out);
	return must(text);
}

static enum worker_obstacle examine_parent(struct worker_parent_state *p)
{
	_tasks_ tasks = {0};

	if (!worker_snapshot_read_from_kernel(&p->state, p->pid, p->activity) ||
	    !worker_read_threads_and_sem_undo(&tasks, p->pid) || !worker_parent_read_guards(p))
		return WORKER_PARENT;
	p->attributes = tasks.thread[0];
	if (tasks.threads > 1 || p->attributes.value[ATTR_LOCK_FUTURE] ||
	    worker_parent_has_unsupported_mappings(&p->state))
		return WORKER_PARENT;
	if (worker_snapshot_max_fd_plus_one(&p->state) + HELPER_FDS >
	    p->state.process.task.limit[RLIMIT_NOFILE].soft)
		return WORKER_PARENT;
	p->status = read_status(p->pid);
	vector_reserve(p->by_file, p->state.fds.n + 1);
	vector_each(f, p->state.fds)
		vector_push(p->by_file, *f);
	qsort(p->by_file.at, p->by_file.n, sizeof(*p->by_file.at), worker_compare_fds_by_open_file);
	return WORKER_QUALIFIES;
}

void worker_parent_state_read(struct worker_parent_state *p, pid_t pid, enum worker_activity activity,
			      const struct worker_migration_options *terms)
{
	*p = (struct worker_parent_state){.pid = pid, .activity = activity, .terms = terms};
	p->obstacle = examine_parent(p);
}

void worker_parent_state_free(struct worker_parent_state *p)
{
	worker_snapshot_free(&p->state);
	free(p->status);
	vector_free(p->by_file);
	vector_free(p->frames.all);
	task_snapshot_free(&p->guards);
}

static bool parent_can(const struct worker_parent_state *p, int capability)
{
	return p->attributes.value[ATTR_CAP_EFFECTIVE] >> capability & 1;
}

/* ---- attributes ---- */

static bool has_same_credentials(const struct worker_description_draft *w, const __u64 *own,
				 const struct worker_parent_state *p)
{
	const struct worker_identity *is = &w->state.process.task.is, *parent = &p->state.process.task.is;

	return memcmp(own, p->attributes.value, (ATTR_SECUREBITS + 1) * sizeof(*own)) == 0 &&
	       memcmp(is->supplementary, parent->supplementary, sizeof(is->supplementary)) == 0;
}

/* A child of root that is configured to remain root still sets its groups, as in nginx. */
static bool has_changed_groups(const __u64 *own, const struct worker_parent_state *p)
{
	const __u64 *parent = p->attributes.value;

	for (enum task_attribute i = 0; i <= ATTR_SECUREBITS; i++)
		if ((i < ATTR_GID || i > ATTR_GROUPS) && own[i] != parent[i])
			return false;
	return parent_can(p, CAP_SETGID) && own[ATTR_FSGID] == own[ATTR_EGID];
}

/* The target can only repeat the usual change from root to a user, which drops all capabilities. */
static bool has_left_root(const __u64 *own, const struct worker_parent_state *p)
{
	const __u64 *parent = p->attributes.value;

	return !parent[ATTR_EUID] && parent_can(p, CAP_SETUID) && parent_can(p, CAP_SETGID) &&
	       !parent[ATTR_SECUREBITS] && own[ATTR_UID] && own[ATTR_EUID] && own[ATTR_SUID] &&
	       own[ATTR_FSUID] == own[ATTR_EUID] && own[ATTR_FSGID] == own[ATTR_EGID] &&
	       !own[ATTR_CAP_PERMITTED] && !own[ATTR_SECUREBITS] &&
	       own[ATTR_CAP_INHERITABLE] == parent[ATTR_CAP_INHERITABLE] &&
	       own[ATTR_CAP_BOUNDING] == parent[ATTR_CAP_BOUNDING];
}

static bool may_differ(enum task_attribute attribute)
{
	switch (attribute) {
	case ATTR_UID ... ATTR_SECUREBITS: /* the script sets these */
	case ATTR_NICE:
	case ATTR_LIMITS:
	case ATTR_HANDLERS:
	case ATTR_SIGNAL_STACK:
	case ATTR_ROBUST_LIST:
	case ATTR_TID_ADDRESS:
	case ATTR_RSEQ:
	case ATTR_DEATH_SIGNAL: /* tasks_finish_restore() sets these */
	case ATTR_SUBREAPER:
	case ATTR_UMASK:
	case ATTR_DUMP_FILTER:
	case ATTR_NEXT_TIMER:
		return true;
	default:
		return false;
	}
}

static enum worker_obstacle compare_attributes(struct worker_description_draft *w,
					       const struct worker_parent_state *p)
{
	_free_ char *status = read_status(w->pid);
	const struct task_thread *own;
	_tasks_ tasks = {0};

	if (!worker_read_threads_and_sem_undo(&tasks, w->pid))
		return WORKER_EXITED;
	own = tasks.thread;
	if (tasks.undos)
		return WORKER_LOCK;
	if (!has_same_credentials(w, own->value, p) && !has_changed_groups(own->value, p) &&
	    !has_left_root(own->value, p))
		return WORKER_CREDENTIALS;
	for (enum task_attribute i = 0; i < TASK_ATTRIBUTES; i++)
		if (own->value[i] != p->attributes.value[i] && !may_differ(i))
			return WORKER_ATTRIBUTE;
	if (own->traits & ~(1U << TRAIT_CPU_TIME) || own->value[ATTR_PKEYS] || strcmp(status, p->status) != 0)
		return WORKER_ATTRIBUTE;
	if (memcmp(own->cpus, p->attributes.cpus, sizeof(own->cpus)) != 0)
		w->record.flags |= WORKER_OWN_CPUS;
	if (w->record.task.oom_score_adj != p->state.process.task.oom_score_adj)
		w->record.flags |= WORKER_OWN_OOM_SCORE;
	return WORKER_QUALIFIES;
}

/* ---- the program, the directory and the limits ---- */

static enum worker_obstacle describe_places(struct worker_description_draft *w,
					    const struct worker_parent_state *p)
{
	const struct worker_process *own = &w->state.process, *parent = &p->state.process;

	w->record.program = w->record.directory = WORKER_AS_PARENT;
	if (memcmp(&own->directory, &parent->directory, sizeof(own->directory)) != 0 &&
	    !worker_file_table_add(&own->directory, w->pid, "cwd", p->terms->data, &w->record.directory))
		return WORKER_FILE;
	if (own->program_inode == parent->program_inode)
		return WORKER_QUALIFIES;
	if (!parent_can(p, CAP_SYS_ADMIN) && !parent_can(p, CAP_CHECKPOINT_RESTORE))
		return WORKER_PROGRAM;
	vector_each(v, w->state.vmas) /* the kernel does not replace an executable that is mapped */
		if (v->object == parent->program_inode)
			return WORKER_MAPPING;
	return worker_file_table_add(&own->program, w->pid, "exe", p->terms->data, &w->record.program)
		       ? WORKER_QUALIFIES
		       : WORKER_FILE;
}

/* While the script runs, it keeps the renumbered descriptors above all others. */
static uint64_t needed_fds(const struct worker_description_draft *w, const struct worker_parent_state *p)
{
	const uint64_t own = worker_snapshot_max_fd_plus_one(&w->state),
		       parent = worker_snapshot_max_fd_plus_one(&p->state);
	uint64_t n = (own > parent ? own : parent) + HELPER_FDS;

	vector_each(d, w->descriptors)
		n += d->origin == DESCRIPTOR_INHERITED && d->value != d->fd;
	return n;
}

static enum worker_obstacle compare_limits(struct worker_description_draft *w,
					   const struct worker_parent_state *p)
{
	const struct worker_limit *own = w->record.task.limit, *parent = p->state.process.task.limit;
	const uint64_t fds = needed_fds(w, p);

	for (unsigned int i = 0; i < WORKER_LIMIT_COUNT; i++) {
		if (own[i].hard > parent[i].hard && !parent_can(p, CAP_SYS_RESOURCE))
			return WORKER_LIMITS;
		if (own[i].hard != parent[i].hard || own[i].soft != parent[i].soft)
			w->record.own_limits |= 1U << i;
	}
	return fds > own[RLIMIT_NOFILE].hard && fds > parent[RLIMIT_NOFILE].hard ? WORKER_LIMITS
										 : WORKER_QUALIFIES;
}

/* ---- all steps ---- */

/* The freeze has no time for this, and uses the result of pre-copy. */
static enum worker_obstacle weigh_memory(const struct worker_description_draft *w,
					 const struct worker_parent_state *p)
{
	struct memory_sharing sharing;

	if (private_memory_is_tracked(w->pid))
		return WORKER_TRACKED;
	if (p->activity != WORKER_IS_RUNNING || memory_anonymous_bytes(w->pid) <= WORKER_LARGE_BYTES)
		return WORKER_QUALIFIES;
	sharing = memory_sharing_with(w->pid, p->pid);
	if (sharing.with_others > WORKER_LARGE_BYTES)
		return WORKER_SIBLINGS;
	return sharing.own > WORKER_LARGE_BYTES && private_memory_trackable_bytes(w->pid, true)
		       ? WORKER_LARGE
		       : WORKER_QUALIFIES;
}

enum worker_obstacle worker_describe_if_eligible(struct worker_description_draft *w,
						 const struct worker_parent_state *p)
{
	if (p->obstacle)
		return p->obstacle;
	if (!worker_snapshot_read_from_kernel(&w->state, w->pid, p->activity) ||
	    w->state.process.task.is.parent != p->state.process.task.is.pid)
		return WORKER_EXITED;
	if (w->state.process.obstacle)
		return w->state.process.obstacle;
	w->record = (struct worker_process_record){.task = w->state.process.task, .thread = w->record.thread};
	w->mappings.n = w->descriptors.n = w->entries.n = 0;
	return weigh_memory(w, p) ?: compare_attributes(w, p) ?: describe_places(w, p) ?: worker_describe_mappings(w, p) ?: worker_describe_fds(w, p) ?: compare_limits(w, p)
 ?: worker_pid_is_referenced_by_fd(w->record.task.is.pid) ? WORKER_REFERENCED : WORKER_QUALIFIES;
}

void worker_description_draft_free(struct worker_description_draft *w)
{
	worker_snapshot_free(&w->state);
	vector_free(w->mappings);
	vector_free(w->descriptors);
	vector_free(w->entries);
	vector_free(w->runs);
	vector_free(w->stored);
	vector_free(w->unsent);
}
