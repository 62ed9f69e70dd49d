// SPDX-License-Identifier: GPL-2.0
/* Stores and examines the plan. This file also runs inside CRIU. See plan.h. */
#include "ckpt/memory/target/plan.h"

#include <errno.h>
#include <fcntl.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/memory/target/receiver.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/write_all.h"

void memory_plan_add_entry(struct memory_placement_plan *plan,
			   const struct memory_placement_plan_entry *entry)
{
	plan->entry = grow(plan->entry, &plan->size, plan->n * sizeof(*entry), sizeof(*entry));
	plan->entry[plan->n++] = *entry;
}

void memory_plan_free(struct memory_placement_plan *plan)
{
	free(plan->entry);
	free(plan->by_pid);
	*plan = (struct memory_placement_plan){0};
}

static int by_pid(const void *a, const void *b)
{
	const struct memory_placement_plan_entry *const *x = a, *const *y = b;

	return ((*x)->pid > (*y)->pid) - ((*x)->pid < (*y)->pid);
}

static void index_processes(struct memory_placement_plan *plan)
{
	plan->by_pid = must(calloc(plan->n + 1, sizeof(*plan->by_pid)));
	plan_each(e, plan)
		if (e->kind == PLAN_PROCESS)
			plan->by_pid[plan->processes++] = e;
	qsort(plan->by_pid, plan->processes, sizeof(*plan->by_pid), by_pid);
}

const struct memory_placement_plan_entry *memory_plan_find_process(const struct memory_placement_plan *plan,
								   int32_t pid)
{
	const struct memory_placement_plan_entry *key = &(struct memory_placement_plan_entry){.pid = pid};
	const struct memory_placement_plan_entry **found =
		plan->processes ? bsearch(&key, plan->by_pid, plan->processes, sizeof(*plan->by_pid), by_pid)
				: nullptr;

	return found ? *found : nullptr;
}

uint64_t memory_plan_covered_bytes_of_mapping(const struct memory_placement_plan *plan,
					      const struct memory_placement_plan_entry **range,
					      uint64_t start, uint64_t end)
{
	uint64_t bytes = 0;

	for (; *range < plan->entry + plan->n && (*range)->kind == PLAN_RANGE; ++*range) {
		const uint64_t from = (*range)->range.start > start ? (*range)->range.start : start;
		const uint64_t to = (*range)->range.end < end ? (*range)->range.end : end;

		bytes += from < to ? to - from : 0;
		if (to == end)
			break;
	}
	return bytes;
}

static int32_t index_of(const struct memory_placement_plan *plan, int32_t pid)
{
	const struct memory_placement_plan_entry *e = memory_plan_find_process(plan, pid);

	return e ? (int32_t)(e - plan->entry) : -1;
}

void memory_plan_resolve_pids_to_indexes(struct memory_placement_plan *plan)
{
	index_processes(plan);
	for (struct memory_placement_plan_entry *e = plan->entry; e < plan->entry + plan->n; e++) {
		if (e->kind != PLAN_PROCESS)
			continue;
		e->process.parent = index_of(plan, e->process.parent);
		e->process.session = index_of(plan, e->process.session);
	}
}

int memory_plan_save(const struct memory_placement_plan *plan, int images)
{
	_close_ int fd = openat(images, MEMORY_PLAN_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : write_all(fd, plan->entry, plan->n * sizeof(*plan->entry));
}

int memory_plan_load(struct memory_placement_plan *plan, int images)
{
	unsigned char *data = nullptr;
	size_t size = 0;
	int err = criu_image_read_whole_file(images, MEMORY_PLAN_FILE, &data, &size);

	*plan = (struct memory_placement_plan){(struct memory_placement_plan_entry *)data,
					       err ? 0 : size / sizeof(*plan->entry), size};
	index_processes(plan);
	return err ?: size % sizeof(*plan->entry) ? -EPROTO : 0;
}

/* ---- validation ---- */

static bool lies_within(uint64_t offset, uint64_t len, uint64_t size)
{
	return offset <= size && len <= size - offset;
}

static bool range_fits(const struct memory_placement_plan_entry *r,
		       const struct memory_placement_plan_entry *process,
		       const struct received_memory_area *area)
{
	const uint64_t len = r->range.end - r->range.start;

	return process && area->base && !area->segment && r->range.start < r->range.end &&
	       process->process.staging_size > MEMORY_HUGE && r->range.offset >= area->first * MEMORY_PAGE &&
	       lies_within(r->range.offset, len, area->pages * MEMORY_PAGE) &&
	       lies_within(r->range.slot, len, process->process.staging_size - MEMORY_HUGE);
}

bool memory_plan_fits_received_areas(const struct memory_placement_plan *plan,
				     const struct received_memory_area *areas)
{
	const struct memory_placement_plan_entry *process = nullptr;

	plan_each(e, plan) {
		if (e->kind == PLAN_PROCESS) {
			process = e;
			continue;
		}
		if (e->area >= MEMORY_AREAS)
			return false;
		if (e->kind == PLAN_RANGE && range_fits(e, process, &areas[e->area]))
			continue;
		if (e->kind == PLAN_STORE && areas[e->area].base && !areas[e->area].segment &&
		    !areas[e->area].first)
			continue;
		if (e->kind != PLAN_SEGMENT || !areas[e->area].segment ||
		    areas[e->area].segment->inode != e->segment.inode)
			return false;
		process = nullptr;
	}
	return true;
}

/* ---- the order of CRIU's forks ---- */

static const struct memory_placement_plan_entry *linked(const struct memory_placement_plan *plan,
							int32_t index)
{
	return (size_t)index < plan->n && plan->entry[index].kind == PLAN_PROCESS ? &plan->entry[index]
										  : nullptr;
}

/* Returns false if the list has the process already. All additions of one process are consecutive. */
static bool add_heir(struct memory_plan_descendants *list, const struct memory_placement_plan_entry *process)
{
	if (list->n && list->process[list->n - 1] == process)
		return false;
	list->process =
		grow(list->process, &list->size, list->n * sizeof(*list->process), sizeof(*list->process));
	list->process[list->n++] = process;
	return true;
}

/* CRIU creates an orphan through a helper, which is a child of the orphan's session leader if that exists. */
static void add_to_ancestors(const struct memory_placement_plan *plan, struct memory_plan_descendants *heirs,
			     const struct memory_placement_plan_entry *process)
{
	const struct memory_placement_plan_entry *ancestor = process;

	for (size_t steps = 0; ancestor && steps < plan->n; steps++) {
		const struct memory_placement_plan_entry *leader = linked(plan, ancestor->process.session);

		add_heir(&heirs[ancestor - plan->entry], process);
		while (leader && add_heir(&heirs[leader - plan->entry], process))
			leader = linked(plan, leader->process.parent);
		ancestor = linked(plan, ancestor->process.parent);
	}
}

struct memory_plan_descendants *memory_plan_build_descendant_lists(const struct memory_placement_plan *plan)
{
	struct memory_plan_descendants *heirs = must(calloc(plan->n + 1, sizeof(*heirs)));

	plan_each(p, plan) {
		if (p->kind != PLAN_PROCESS || !p->process.staging)
			continue;
		add_heir(&heirs[plan->n], p);
		add_to_ancestors(plan, heirs, p);
	}
	return heirs;
}
