// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/nested_pids.h"

#include <stdio.h>
#include <stdlib.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

struct pair {
	pid_t from, to;
};

struct table {
	struct pair *pair; /* sorted by `from` */
	size_t n, size;
};

static struct table to_inner, to_outer;

bool nested_pids(void)
{
	return getenv(NESTED_PIDS_ENV);
}

static int by_from(const void *a, const void *b)
{
	return ((const struct pair *)a)->from - ((const struct pair *)b)->from;
}

static void add(struct table *t, pid_t from, pid_t to)
{
	t->pair = grow(t->pair, &t->size, t->n * sizeof(*t->pair), sizeof(*t->pair));
	t->pair[t->n++] = (struct pair){from, to};
}

static void add_thread(pid_t outer)
{
	pid_t inner = (pid_t)procfs_status(outer, "NSpid", 1, 0);

	if (!inner)
		return;
	add(&to_inner, outer, inner);
	add(&to_outer, inner, outer);
}

static void read_tables(void)
{
	to_inner.n = to_outer.n = 0;
	proc_each_process(process)
		proc_each_thread(thread, process.number)
			add_thread(thread.number);
	if (!to_inner.n)
		return;
	qsort(to_inner.pair, to_inner.n, sizeof(struct pair), by_from);
	qsort(to_outer.pair, to_outer.n, sizeof(struct pair), by_from);
}

/* The tables are read once, because stopped processes create no threads. */
static pid_t translate(const struct table *t, pid_t id)
{
	const struct pair *found;

	if (!nested_pids())
		return id;
	if (!t->n)
		read_tables();
	found = t->n ? bsearch(&(struct pair){.from = id}, t->pair, t->n, sizeof(*found), by_from) : nullptr;
	return found ? found->to : NESTED_PID_NONE;
}

pid_t nested_pid_inner(pid_t outer)
{
	return translate(&to_inner, outer);
}

pid_t nested_pid_outer(pid_t inner)
{
	return translate(&to_outer, inner);
}
