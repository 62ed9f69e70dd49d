// SPDX-License-Identifier: GPL-2.0
/* Like the replicated table that it mirrors, the index aborts if it runs out of memory. */
#include "backlog.h"

#include <search.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/grow.h"

struct backlog_entry {
	char name[sizeof(((struct queued_job *)0)->name)]; /* comes first, because it is the key of the tree */
	TAILQ_ENTRY(backlog_entry) link;
	struct queued_job job;
};

struct backlog_cursor {
	uint32_t node;
	unsigned int cpus;
	uint64_t memory;
	struct backlog_entry *passed; /* no job up to this one can use a node of this size; may be NULL */
};

static struct backlog_entry *find(struct job_index *b, const char *name)
{
	struct backlog_entry **found = tfind(name, &b->names, compare_texts);

	return found ? *found : nullptr;
}

static struct backlog_list *list_of(struct job_index *b, const struct backlog_entry *e)
{
	return e->job.node ? &b->admitted : &b->waiting;
}

void job_index_init(struct job_index *b)
{
	*b = (struct job_index){0};
	TAILQ_INIT(&b->waiting);
	TAILQ_INIT(&b->admitted);
}

void job_index_clear(struct job_index *b)
{
	tdestroy(b->names, free);
	free(b->cursors);
	job_index_init(b);
}

void job_index_reset_cursors(struct job_index *b)
{
	b->n_cursors = 0;
}

void job_index_remove(struct job_index *b, const char *name)
{
	_free_ struct backlog_entry *e = find(b, name);

	if (!e)
		return;
	for (size_t i = 0; i < b->n_cursors; i++)
		if (b->cursors[i].passed == e)
			b->cursors[i].passed = TAILQ_PREV(e, backlog_list, link);
	TAILQ_REMOVE(list_of(b, e), e, link);
	tdelete(e, &b->names, compare_texts);
	b->size--;
}

/* After a restart of netd, all of its jobs are submitted again unchanged. */
static bool keeps_place(const struct queued_job *a, const struct queued_job *b)
{
	return a->order == b->order && a->node == b->node && a->pin == b->pin && a->owner == b->owner &&
	       a->rules.cpus == b->rules.cpus && a->rules.memory == b->rules.memory &&
	       !strcmp(a->rules.nodes, b->rules.nodes);
}

void job_index_put(struct job_index *b, const struct queued_job *job)
{
	struct backlog_entry *e = find(b, job->name), *last;

	if (e && keeps_place(&e->job, job)) {
		e->job = *job;
		return;
	}
	job_index_remove(b, job->name);
	last = TAILQ_LAST(&b->waiting, backlog_list);
	b->unsorted |= !job->node && last && job_queue_compare_order(&last->job, job) > 0;
	e = must(malloc(sizeof(*e)));
	e->job = *job;
	strcpy(e->name, job->name);
	must(tsearch(e, &b->names, compare_texts));
	TAILQ_INSERT_TAIL(list_of(b, e), e, link);
	b->size++;
}

static int by_order(const void *a, const void *b)
{
	const struct backlog_entry *const *x = a, *const *y = b;

	return job_queue_compare_order(&(*x)->job, &(*y)->job);
}

/* Jobs arrive out of order only from a snapshot, or when they return to the queue. */
static void sort_waiting(struct job_index *b)
{
	_free_ struct backlog_entry **all = must(calloc(b->size + 1, sizeof(*all)));
	struct backlog_entry *e;
	size_t n = 0;

	TAILQ_FOREACH(e, &b->waiting, link)
		all[n++] = e;
	qsort(all, n, sizeof(*all), by_order);
	TAILQ_INIT(&b->waiting);
	for (size_t i = 0; i < n; i++)
		TAILQ_INSERT_TAIL(&b->waiting, all[i], link);
	b->unsorted = false;
	job_index_reset_cursors(b);
}

static struct backlog_cursor *cursor_of(struct job_index *b, const struct placement_node *node)
{
	const struct backlog_cursor fresh = {node->number, node->cpus, node->memory_total, nullptr};
	size_t i = 0;

	while (i < b->n_cursors && b->cursors[i].node != node->number)
		i++;
	if (i == b->n_cursors) {
		b->cursors = grow(b->cursors, &b->cursors_size, i * sizeof(fresh), sizeof(fresh));
		b->cursors[b->n_cursors++] = fresh;
	} else if (b->cursors[i].cpus != fresh.cpus || b->cursors[i].memory != fresh.memory) {
		b->cursors[i] = fresh;
	}
	return &b->cursors[i];
}

/* Returns the first waiting job that could use the open node, or NULL. */
static struct backlog_entry *first_for(struct job_index *b, const struct placement_node *node,
				       bool (*skip)(const struct queued_job *job))
{
	struct backlog_cursor *c = cursor_of(b, node);
	struct backlog_entry *e = c->passed ? TAILQ_NEXT(c->passed, link) : TAILQ_FIRST(&b->waiting);

	for (; e && (!job_queue_job_could_ever_fit_node(&e->job, node) || skip(&e->job));
	     e = TAILQ_NEXT(e, link))
		c->passed = e;
	return e;
}

/* A job that is the first for several nodes appears several times, which job_queue_next_startable_job() tolerates. */
struct queued_job *job_index_list_start_candidates(struct job_index *b, const struct placement_snapshot *p,
						   bool (*skip)(const struct queued_job *job), size_t *n)
{
	size_t room = p->n_nodes + 1;
	struct backlog_entry *e;
	struct queued_job *jobs;

	if (b->unsorted)
		sort_waiting(b);
	TAILQ_FOREACH(e, &b->admitted, link)
		room++;
	jobs = must(calloc(room, sizeof(*jobs)));
	*n = 0;
	TAILQ_FOREACH(e, &b->admitted, link) {
		if (!skip(&e->job))
			jobs[(*n)++] = e->job;
	}
	for (size_t i = 0; i < p->n_nodes; i++)
		if (!p->nodes[i].closed && (e = first_for(b, &p->nodes[i], skip)))
			jobs[(*n)++] = e->job;
	job_queue_sort(jobs, *n);
	return jobs;
}
