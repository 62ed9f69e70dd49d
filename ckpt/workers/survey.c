// SPDX-License-Identifier: GPL-2.0
/* Finds the families of a running application, and predicts the verdicts of the freeze. */
#include "ckpt/workers/draft.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/workers.h"
#include "userland/lib/util/cleanup.h"

struct child {
	pid_t parent, pid;
};

static int by_parent(const void *a, const void *b)
{
	const struct child *x = a, *y = b;

	return x->parent - y->parent ?: x->pid - y->pid;
}

static void visit_family(const struct child *first, size_t n, const struct workers_terms *terms,
			 worker_family_fn *fn, void *arg)
{
	_free_ pid_t *children = must(calloc(n + 1, sizeof(*children)));
	_cleanup_(worker_parent_free) struct worker_parent parent;

	for (size_t i = 0; i < n; i++)
		children[i] = first[i].pid;
	worker_parent_read(&parent, first->parent, WORKER_IS_RUNNING, terms);
	fn(arg, &parent, children);
}

static VECTOR(struct child) all;

static void list_by_parent(const pid_t *pids)
{
	for (all.n = 0; pids && *pids; pids++)
		vector_push(all, (struct child){procfs_stat(*pids).parent, *pids});
	if (all.n)
		qsort(all.at, all.n, sizeof(*all.at), by_parent);
}

static size_t family_size(size_t first)
{
	size_t end = first;

	while (end < all.n && all.at[end].parent == all.at[first].parent)
		end++;
	return end - first;
}

/* Returns the first child of the next family that is large enough, or the end of the list. */
static size_t next_family(size_t at)
{
	while (at < all.n && (!all.at[at].parent || family_size(at) < WORKERS_FAMILY_MIN))
		at += family_size(at);
	return at;
}

static void visit_families(const pid_t *pids, const struct workers_terms *terms, worker_family_fn *fn,
			   void *arg)
{
	if (next_family(0) < all.n)
		worker_references_find(pids, WORKER_IS_RUNNING);
	for (size_t at = next_family(0); at < all.n; at = next_family(at + family_size(at)))
		visit_family(all.at + at, family_size(at), terms, fn, arg);
	worker_files_forget();
}

void worker_families_for_each(const pid_t *pids, const struct workers_terms *terms, worker_family_fn *fn,
			      void *arg)
{
	list_by_parent(pids);
	visit_families(pids, terms, fn, arg);
}

static void survey_family(void *arg, struct worker_parent *p, const pid_t *children)
{
	_cleanup_(worker_draft_free) struct worker_draft w = {0};
	struct worker_verdicts *verdicts = arg;

	for (; (w.pid = *children); children++)
		vector_push(verdicts->all,
			    (struct worker_verdict){.pid = w.pid, .obstacle = worker_examine(&w, p)});
}

static bool open_readers(void)
{
	const struct worker_readers *readers = workers_format() ? worker_readers_load() : NULL;
	static bool are_open;

	return are_open = are_open || (readers && worker_readers_open(readers) == 0);
}

struct worker_verdicts workers_survey(const pid_t *pids, char *const *data)
{
	struct worker_verdicts verdicts = {0};

	list_by_parent(pids);
	if (next_family(0) < all.n && open_readers())
		visit_families(
			pids,
			&(struct workers_terms){.has_fastpath = true, .same_kernel = true, .data = data},
			survey_family, &verdicts);
	return verdicts;
}
