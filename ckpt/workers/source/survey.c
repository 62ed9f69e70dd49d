// SPDX-License-Identifier: GPL-2.0
/* Finds the families of a running application, and predicts the verdicts of the freeze. */
#include <search.h>

#include "ckpt/workers/source/draft.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/supervisor/workers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/parallel.h"

struct child {
	pid_t parent, pid;
};

static int by_parent(const void *a, const void *b)
{
	const struct child *x = a, *y = b;

	return x->parent - y->parent ?: x->pid - y->pid;
}

static void visit_family(const struct child *first, size_t n, const struct worker_migration_options *terms,
			 worker_family_fn *fn, void *arg)
{
	_free_ pid_t *children = must(calloc(n + 1, sizeof(*children)));
	_cleanup_(worker_parent_state_free) struct worker_parent_state parent;

	for (size_t i = 0; i < n; i++)
		children[i] = first[i].pid;
	worker_parent_state_read(&parent, first->parent, WORKER_IS_RUNNING, terms);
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

static void visit_families(const pid_t *pids, const struct worker_migration_options *terms,
			   worker_family_fn *fn, void *arg)
{
	if (next_family(0) < all.n)
		worker_scan_fds_for_pid_references(pids, WORKER_IS_RUNNING);
	for (size_t at = next_family(0); at < all.n; at = next_family(at + family_size(at)))
		visit_family(all.at + at, family_size(at), terms, fn, arg);
	worker_file_table_clear();
}

void worker_for_each_candidate_parent(const pid_t *pids, const struct worker_migration_options *terms,
				      worker_family_fn *fn, void *arg)
{
	list_by_parent(pids);
	visit_families(pids, terms, fn, arg);
}

struct examination {
	const struct worker_parent_state *parent;
	struct worker_description_draft draft;
	enum worker_obstacle obstacle;
};

static void examine_child(void *batch, size_t i)
{
	struct examination *e = (struct examination *)batch + i;

	e->obstacle = worker_describe_if_eligible(&e->draft, e->parent);
}

static void survey_family(void *arg, struct worker_parent_state *p, const pid_t *children)
{
	const size_t size = PARALLEL_THREADS_MAX * WORKERS_PER_THREAD;
	_free_ struct examination *batch = must(calloc(size, sizeof(*batch)));
	struct worker_eligibility_verdicts *verdicts = arg;
	void *uses = nullptr;

	while (*children) {
		size_t n = 0;

		while (*children && n < size)
			batch[n++] = (struct examination){p, {.pid = *children++}};
		parallel_for(n, examine_child, batch);
		for (struct examination *e = batch; e < batch + n; e++) {
			vector_push(verdicts->all, (struct worker_eligibility_verdict){
							   .pid = e->draft.pid, .obstacle = e->obstacle});
			if (!e->obstacle && worker_is_redundant(&e->draft, &uses))
				vector_push(verdicts->redundant, e->draft.pid);
			worker_description_draft_free(&e->draft);
		}
	}
	tdestroy(uses, free);
}

static bool open_readers(void)
{
	const struct worker_readers *readers = workers_format() ? worker_readers_load() : nullptr;
	static bool are_open;

	return are_open = are_open || (readers && worker_open_bpf_iterator_programs(readers) == 0);
}

struct worker_eligibility_verdicts workers_predict_eligibility(const pid_t *pids, char *const *data)
{
	struct worker_eligibility_verdicts verdicts = {0};

	list_by_parent(pids);
	if (next_family(0) < all.n && open_readers())
		visit_families(pids,
			       &(struct worker_migration_options){
				       .has_fastpath = true, .same_kernel = true, .data = data},
			       survey_family, &verdicts);
	vector_push(verdicts.redundant, 0);
	return verdicts;
}
