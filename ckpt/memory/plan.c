// SPDX-License-Identifier: GPL-2.0
/* Stores and examines the plan. This file also runs inside CRIU. See plan.h. */
#include "ckpt/memory/plan.h"

#include <errno.h>
#include <fcntl.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/memory/receiver.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/write_all.h"

void plan_add(struct plan *plan, const struct plan_entry *entry)
{
	plan->entry = grow(plan->entry, &plan->size, plan->n * sizeof(*entry), sizeof(*entry));
	plan->entry[plan->n++] = *entry;
}

const struct plan_entry *plan_process(const struct plan *plan, int32_t pid)
{
	plan_each(e, plan)
		if (e->kind == PLAN_PROCESS && e->pid == pid)
			return e;
	return NULL;
}

static int32_t index_of(const struct plan *plan, int32_t pid)
{
	const struct plan_entry *e = plan_process(plan, pid);

	return e ? (int32_t)(e - plan->entry) : -1;
}

void plan_link_processes(struct plan *plan)
{
	for (struct plan_entry *e = plan->entry; e < plan->entry + plan->n; e++) {
		if (e->kind != PLAN_PROCESS)
			continue;
		e->process.parent = index_of(plan, e->process.parent);
		e->process.session = index_of(plan, e->process.session);
	}
}

int plan_save(const struct plan *plan, int images)
{
	_close_ int fd = openat(images, MEMORY_PLAN_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : write_all(fd, plan->entry, plan->n * sizeof(*plan->entry));
}

int plan_load(struct plan *plan, int images)
{
	unsigned char *data = NULL;
	size_t size = 0;
	int err = criu_image_load(images, MEMORY_PLAN_FILE, &data, &size);

	*plan = (struct plan){(struct plan_entry *)data, err ? 0 : size / sizeof(*plan->entry), size};
	return err ?: size % sizeof(*plan->entry) ? -EPROTO : 0;
}

/* ---- validation ---- */

static bool lies_within(uint64_t offset, uint64_t len, uint64_t size)
{
	return offset <= size && len <= size - offset;
}

static bool range_fits(const struct plan_entry *r, const struct plan_entry *process,
		       const struct received_area *area)
{
	const uint64_t len = r->range.end - r->range.start;

	return process && area->base && !area->segment && r->range.start < r->range.end &&
	       process->process.carrier_size > MEMORY_HUGE &&
	       lies_within(r->range.offset, len, area->pages * MEMORY_PAGE) &&
	       lies_within(r->range.slot, len, process->process.carrier_size - MEMORY_HUGE);
}

bool plan_fits(const struct plan *plan, const struct received_area *areas)
{
	const struct plan_entry *process = NULL;

	plan_each(e, plan) {
		if (e->kind == PLAN_PROCESS) {
			process = e;
			continue;
		}
		if (e->area >= MEMORY_AREAS)
			return false;
		if (e->kind == PLAN_RANGE && range_fits(e, process, &areas[e->area]))
			continue;
		if (e->kind != PLAN_SEGMENT || !areas[e->area].segment ||
		    areas[e->area].segment->inode != e->segment.inode)
			return false;
		process = NULL;
	}
	return true;
}

/* ---- the order of CRIU's forks ---- */

static const struct plan_entry *linked(const struct plan *plan, int32_t index)
{
	return (size_t)index < plan->n && plan->entry[index].kind == PLAN_PROCESS ? &plan->entry[index]
										  : NULL;
}

static bool descends(const struct plan *plan, const struct plan_entry *p, const struct plan_entry *from)
{
	for (size_t steps = 0; p && p != from && steps < plan->n; steps++)
		p = linked(plan, p->process.parent);
	return p == from;
}

/* CRIU creates an orphan through a helper, which is a child of the orphan's session leader if that exists. */
bool plan_may_lead_to(const struct plan *plan, const struct plan_entry *child,
		      const struct plan_entry *process)
{
	for (size_t steps = 0; process && steps < plan->n; steps++) {
		if (!child || process == child ||
		    descends(plan, linked(plan, process->process.session), child))
			return true;
		process = linked(plan, process->process.parent);
	}
	return false;
}
