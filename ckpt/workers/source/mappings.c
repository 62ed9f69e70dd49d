// SPDX-License-Identifier: GPL-2.0
/* Describes the mappings of a child by their differences from those of its parent. See draft.h. */
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "ckpt/workers/source/draft.h"
#include "userland/lib/util/cleanup.h"

#define VMA_LOCKED  (1ULL << 13 | 1ULL << 19)
#define VMA_HUGETLB (1ULL << 22)
/* The program cannot observe these: the tracker's protection, the accounting, the soft-dirty bit, and the hint at guards. */
#define VMA_INCIDENTAL (1ULL << 12 | 1ULL << 20 | 1ULL << 27 | VMA_MAYBE_GUARD)
/* The permissions that follow from the file, and the advice that tasks_finish_restore() gives again. */
#define VMA_PERMISSIONS 0x78ULL
#define VMA_ADVICE	(3ULL << 15 | VMA_DONT_DUMP | 7ULL << 29 | VMA_NOT_INHERITED | VMA_LOCKED)
#define VMA_KNOWN	(VMA_CREATED | VMA_INCIDENTAL | VMA_PERMISSIONS | VMA_ADVICE)

static bool is_untouchable(const struct worker_vma *v)
{
	return v->flags & VMA_SEALED || (v->flags & VMA_HUGETLB && v->has_pages) ||
	       (v->end > WORKER_SCRIPT && v->start < WORKER_SCRIPT + WORKER_SCRIPT_MAX) ||
	       v->end > WORKER_ADDRESSES;
}

bool worker_parent_has_unsupported_mappings(const struct worker_process_snapshot *parent)
{
	vector_each(v, parent->vmas)
		if (is_untouchable(v))
			return true;
	return false;
}

/* Returns true if fork() gives the child its mapping at the addresses that the two have in common. */
static bool is_inherited(const struct worker_vma *own, const struct worker_vma *parent)
{
	return !((own->flags ^ parent->flags) & ~(VMA_INCIDENTAL | VMA_LOCKED)) &&
	       !(parent->flags & VMA_NOT_INHERITED) && !own->has_policy && !parent->has_policy &&
	       !parent->is_special && own->object == parent->object &&
	       (!own->object || own->offset - own->start == parent->offset - parent->start);
}

/* Keeping an unrelated mapping of the parent above the start would split the child's for no gain. */
static bool is_coincidence(const struct worker_vma *own, const struct worker_vma *parent)
{
	return parent->start > own->start && !own->object && !(own->flags & VMA_GROWS_DOWN) &&
	       (!own->lineage || own->lineage != parent->lineage);
}

static void add_kept(struct worker_description_draft *w, uint64_t start, uint64_t end)
{
	struct worker_mapping_record *last = vector_last(w->mappings);

	if (last && last->origin == ORIGIN_KEPT && last->end == start)
		last->end = end;
	else
		vector_push(w->mappings, (struct worker_mapping_record){start, end, .origin = ORIGIN_KEPT,
									.file = WORKER_AS_PARENT});
}

static enum worker_obstacle describe_file(struct worker_mapping_record *m,
					  const struct worker_description_draft *w,
					  const struct worker_parent_state *p, const struct worker_vma *v)
{
	const struct worker_file_record *file;
	char link[64];

	snprintf(link, sizeof(link), "map_files/%llx-%llx", v->start, v->end);
	file = worker_file_table_add(&v->name, w->pid, link, p->terms->data, &m->file);
	m->origin = ORIGIN_FILE;
	m->flags |= v->flags & VMA_SHARED ? v->flags & VMA_MAY_WRITE : 0;
	return file && S_ISREG(file->mode) ? WORKER_QUALIFIES
	       : v->flags & VMA_SHARED	   ? WORKER_MAPPING
					   : WORKER_FILE;
}

/* A new mapping would not merge with a kept one, and mremap() fails across two. The kept one therefore grows. */
static enum worker_obstacle add_new(struct worker_description_draft *w, const struct worker_parent_state *p,
				    const struct worker_vma *v, uint64_t start, uint64_t end)
{
	struct worker_mapping_record m = {start,
					  end,
					  v->object ? v->offset + start - v->start : 0,
					  v->flags & VMA_CREATED,
					  ORIGIN_ANONYMOUS,
					  WORKER_AS_PARENT};
	enum worker_obstacle obstacle = v->flags & ~VMA_KNOWN ? WORKER_MAPPING : WORKER_QUALIFIES;

	if (start > v->start)
		m.origin = ORIGIN_EXTENDED;
	else if (end < v->end && v->flags & VMA_GROWS_DOWN)
		m.origin = ORIGIN_GROWN;
	else if (v->object)
		obstacle = obstacle ?: describe_file(&m, w, p, v);
	vector_push(w->mappings, m);
	return obstacle;
}

/* A child that has called exec has its vDSO at another address. The target can only move the parent's there. */
static enum worker_obstacle add_special(struct worker_description_draft *w,
					const struct worker_parent_state *p, const struct worker_vma *v)
{
	const struct worker_vma *same =
		worker_snapshot_find_special_vma(&p->state, v->offset, v->end - v->start);

	if (!same)
		return WORKER_MAPPING;
	if (same->start == v->start) {
		add_kept(w, v->start, v->end);
		return WORKER_QUALIFIES;
	}
	vector_each(other, p->state.vmas)
		if (other->is_special && other->start < v->end && v->start < other->end)
			return WORKER_MAPPING;
	vector_push(w->mappings,
		    (struct worker_mapping_record){v->start, v->end, v->offset, v->flags & VMA_CREATED,
						   ORIGIN_SPECIAL, WORKER_AS_PARENT});
	return p->terms->same_kernel ? WORKER_QUALIFIES : WORKER_PROGRAM;
}

/* `theirs` is the parent's first mapping that may overlap. */
static enum worker_obstacle add_ordinary(struct worker_description_draft *w,
					 const struct worker_parent_state *p, const struct worker_vma *v,
					 const struct worker_vma *theirs)
{
	enum worker_obstacle obstacle = WORKER_QUALIFIES;
	uint64_t at = v->start;

	for (; !obstacle && theirs < vector_end(p->state.vmas) && theirs->start < v->end; theirs++) {
		if (!is_inherited(v, theirs) || is_coincidence(v, theirs))
			continue;
		if (at < theirs->start)
			obstacle = add_new(w, p, v, at, theirs->start);
		at = at > theirs->start ? at : theirs->start;
		add_kept(w, at, theirs->end < v->end ? theirs->end : v->end);
		at = theirs->end;
	}
	return obstacle ?: at < v->end ? add_new(w, p, v, at, v->end) : WORKER_QUALIFIES;
}

/* ---- guard pages ---- */

#define GUARD_INSTALL 102 /* MADV_GUARD_INSTALL of Linux 6.13 */

static bool has_unmarked_guards = true; /* this kernel has guards, but does not set VMA_MAYBE_GUARD */

static void probe_guards(void)
{
	_cleanup_(worker_snapshot_free) struct worker_process_snapshot own = {0};
	void *page = mmap(nullptr, WORKER_PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (page == MAP_FAILED)
		return;
	/* The kernel also refuses a guard in a locked mapping. */
	munlock(page, WORKER_PAGE);
	has_unmarked_guards = madvise(page, WORKER_PAGE, GUARD_INSTALL) == 0 || errno != EINVAL;
	worker_snapshot_read_from_kernel(&own, getpid(), WORKER_IS_RUNNING);
	vector_each(v, own.vmas)
		if (v->flags & VMA_MAYBE_GUARD)
			has_unmarked_guards = false;
	munmap(page, WORKER_PAGE);
}

/*
 * Before Linux 6.19, only `has_pages` shows that a mapping may have guards. Unless the search is `thorough`, it omits
 * the private ones among those, in which pages.c finds a guard unreadable. Kernels before 6.15 cannot list guards, and
 * CRIU cannot dump a parent that has some there.
 */
static bool read_guards(struct task_snapshot *to, pid_t pid, const struct worker_process_snapshot *s,
			bool thorough)
{
	static pthread_once_t probed = PTHREAD_ONCE_INIT;
	int err = 0;

	pthread_once(&probed, probe_guards);
	for (const struct worker_vma *v = s->vmas.at; !err && v < vector_end(s->vmas); v++)
		if (v->flags & VMA_MAYBE_GUARD || (v->has_pages && has_unmarked_guards &&
						   (thorough || v->flags & (VMA_SHARED | VMA_DROPPABLE))))
			err = task_snapshot_read_guards(
				to, &(struct task_range){.start = v->start, .end = v->end}, pid);
	return !err || err == -EINVAL;
}

bool worker_parent_read_guards(struct worker_parent_state *p)
{
	return read_guards(&p->guards, p->pid, &p->state, true);
}

/* A worker gets the guards in the mappings that it keeps, and no others. */
static enum worker_obstacle compare_guards(const struct worker_description_draft *w,
					   const struct worker_parent_state *p)
{
	_tasks_ own = {0};
	_tasks_ inherited = {0};

	if (!read_guards(&own, w->pid, &w->state, p->guards.guards))
		return WORKER_EXITED;
	vector_each(m, w->mappings) {
		for (size_t i = 0; m->origin == ORIGIN_KEPT && i < p->guards.guards; i++) {
			const struct task_range *g = &p->guards.guard[i];
			const struct task_range common = {.start = g->start > m->start ? g->start : m->start,
							  .end = g->end < m->end ? g->end : m->end};

			if (common.start < common.end)
				task_snapshot_add_guard(&inherited, &common);
		}
	}
	if (own.guards != inherited.guards ||
	    (own.guards && memcmp(own.guard, inherited.guard, own.guards * sizeof(*own.guard)) != 0))
		return WORKER_GUARDS;
	return WORKER_QUALIFIES;
}

/* ---- all mappings ---- */

enum worker_obstacle worker_describe_mappings(struct worker_description_draft *w,
					      const struct worker_parent_state *p)
{
	const struct worker_vma *theirs = p->state.vmas.at;

	vector_each(v, w->state.vmas) {
		enum worker_obstacle obstacle;

		while (theirs < vector_end(p->state.vmas) && theirs->end <= v->start)
			theirs++;
		if (is_untouchable(v))
			return WORKER_MAPPING;
		if (v->has_lock)
			return WORKER_LOCK;
		obstacle = v->is_special ? add_special(w, p, v) : add_ordinary(w, p, v, theirs);
		if (obstacle)
			return obstacle;
	}
	return compare_guards(w, p);
}
