// SPDX-License-Identifier: GPL-2.0
/* Compares a forked worker with its description. This file runs inside CRIU. See script.h. */
#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "ckpt/workers/obstacles.h"
#include "ckpt/workers/target/script.h"

#define COMPARED_FLAGS (O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_DIRECT | O_NOATIME)

/* ---- the task ---- */

/* exec changes the actions of the two signals that have none. */
static struct worker_identity comparable(struct worker_identity identity)
{
	memset(identity.action[SIGKILL - 1], 0, sizeof(identity.action[0]));
	memset(identity.action[SIGSTOP - 1], 0, sizeof(identity.action[0]));
	return identity;
}

/* Each text covers the fields from its own to the next one in the table. */
static const char *other_identity(const struct worker_identity *wanted, const struct worker_identity *found)
{
	static const struct {
		size_t offset;
		const char *text;
	} parts[] = {
		{offsetof(struct worker_identity, pid), "another PID or parent"},
		{offsetof(struct worker_identity, group), "another process group"},
		{offsetof(struct worker_identity, session), "another session"},
		{offsetof(struct worker_identity, uid), "other user IDs"},
		{offsetof(struct worker_identity, gid), "other group IDs"},
		{offsetof(struct worker_identity, dumpable), "another dumpable flag"},
		{offsetof(struct worker_identity, policy), "another scheduling policy or priority"},
		{offsetof(struct worker_identity, stack_flags), "another signal stack"},
		{offsetof(struct worker_identity, tid_address), "another thread ID address"},
		{offsetof(struct worker_identity, name), "another name"},
		{offsetof(struct worker_identity, layout), "another memory layout"},
		{offsetof(struct worker_identity, auxv), "another auxiliary vector"},
		{offsetof(struct worker_identity, action), "other signal actions"},
		{sizeof(struct worker_identity), nullptr},
	};
	size_t i = 0;

	while (parts[i].text && memcmp(wanted, found, parts[i + 1].offset) == 0)
		i++;
	return parts[i].text;
}

/* Returns the first difference, or NULL. */
static const char *other_attribute(const struct worker_process_record *r, const struct worker_task *is)
{
	const struct worker_identity wanted = comparable(r->task.is), found = comparable(is->is);

	for (unsigned int i = 0; i < WORKER_LIMIT_COUNT; i++)
		if (r->own_limits >> i & 1 &&
		    memcmp(&r->task.limit[i], &is->limit[i], sizeof(is->limit[i])) != 0)
			return "other resource limits";
	if (is->signals < r->task.signals)
		return "fewer pending signals";
	if (r->flags & WORKER_OWN_OOM_SCORE && r->task.oom_score_adj != is->oom_score_adj)
		return "another oom_score_adj";
	return other_identity(&wanted, &found);
}

/* ---- mappings ---- */

/* The cursor advances with the addresses. Returns NULL if the address is not mapped. */
static const struct worker_vma *vma_at(const struct worker_process_snapshot *s,
				       const struct worker_vma **cursor, uint64_t address)
{
	while (*cursor < vector_end(s->vmas) && (*cursor)->end <= address)
		++*cursor;
	return *cursor < vector_end(s->vmas) && (*cursor)->start <= address ? *cursor : nullptr;
}

static bool is_as_described(const struct worker_vma *v, const struct worker_mapping_record *m)
{
	if ((v->flags ^ m->flags) & (VMA_PROTECTION | VMA_SHARED | VMA_GROWS_DOWN | VMA_DROPPABLE))
		return false;
	if (m->origin == ORIGIN_SPECIAL)
		return v->is_special && v->offset == m->offset;
	if (m->origin == ORIGIN_ANONYMOUS || m->origin == ORIGIN_GROWN)
		return !v->object;
	return v->object ? v->offset - v->start == m->offset - m->start : m->origin == ORIGIN_EXTENDED;
}

static bool is_as_in_parent(const struct worker_vma *v, const struct worker_vma *parent)
{
	const uint64_t compared = VMA_CREATED | VMA_NOT_INHERITED | VMA_DONT_DUMP | VMA_SEALED;

	return parent && !((v->flags ^ parent->flags) & compared) && v->object == parent->object &&
	       (!v->object || v->offset - v->start == parent->offset - parent->start);
}

/* The described bytes are all mapped, so equal sums show that nothing else is. */
static bool has_mappings(const struct worker_description *w, const struct worker_process_snapshot *is,
			 const struct worker_process_snapshot *parent)
{
	const struct worker_vma *own_cursor = is->vmas.at, *parent_cursor = parent->vmas.at;
	uint64_t described = 0, mapped = 0;

	vector_each(m, w->mappings) {
		for (uint64_t at = m->start, end; at < m->end; at = end) {
			const struct worker_vma *v = vma_at(is, &own_cursor, at);

			if (!v || !(m->origin == ORIGIN_KEPT
					    ? is_as_in_parent(v, vma_at(parent, &parent_cursor, at))
					    : is_as_described(v, m)))
				return false;
			end = v->end < m->end ? v->end : m->end;
			described += v->is_special ? 0 : end - at;
		}
	}
	vector_each(v, is->vmas)
		mapped += v->is_special ? 0 : v->end - v->start;
	return mapped == described;
}

/* ---- descriptors ---- */

static bool is_same_file(const struct worker_fd *f, const struct worker_fd *other)
{
	return other && other->file == f->file;
}

static bool has_descriptor(const struct worker_fd_record *d, const struct worker_fd *f,
			   const struct worker_process_snapshot *is,
			   const struct worker_process_snapshot *parent)
{
	static const enum worker_file_kind kinds[] = {
		[DESCRIPTOR_FILE] = WORKER_FILE_NAMED,	    [DESCRIPTOR_CONNECTION] = WORKER_FILE_CONNECTION,
		[DESCRIPTOR_EPOLL] = WORKER_FILE_EPOLL,	    [DESCRIPTOR_SIGNALFD] = WORKER_FILE_SIGNALFD,
		[DESCRIPTOR_EVENTFD] = WORKER_FILE_EVENTFD, [DESCRIPTOR_SEMAPHORE] = WORKER_FILE_EVENTFD,
		[DESCRIPTOR_PIPE] = WORKER_FILE_IDLE_PIPE};

	if (f->fd != d->fd || !f->cloexec != !d->cloexec)
		return false;
	if (!worker_fd_needs_own_open_file(d))
		return is_same_file(f,
				    worker_snapshot_find_fd(d->origin == DESCRIPTOR_INHERITED ? parent : is,
							    (uint32_t)d->value));
	/* The peer may have closed the connection by now. */
	return (f->kind == kinds[d->origin] ||
		(d->origin == DESCRIPTOR_CONNECTION && f->kind == WORKER_FILE_TCP)) &&
	       !((f->flags ^ d->flags) & COMPARED_FLAGS) &&
	       (d->origin == DESCRIPTOR_PIPE || f->value == d->value);
}

static bool has_descriptors(const struct worker_description *w, const struct worker_process_snapshot *is,
			    const struct worker_process_snapshot *parent)
{
	bool are_equal = is->fds.n == w->descriptors.n;

	for (size_t i = 0; are_equal && i < is->fds.n; i++)
		are_equal = has_descriptor(&w->descriptors.at[i], &is->fds.at[i], is, parent);
	return are_equal;
}

int worker_verify_against_description(const struct worker_description *w,
				      const struct worker_process_snapshot *parent,
				      char error[CKPT_ERROR_MAX])
{
	const pid_t pid = w->record->task.is.pid;
	static struct worker_process_snapshot is;
	const enum worker_obstacle obstacle = worker_snapshot_read_from_kernel(&is, pid, WORKER_IS_STOPPED)
						      ? is.process.obstacle
						      : WORKER_EXITED;
	const char *difference;

	if (obstacle) {
		snprintf(error, CKPT_ERROR_MAX, "on the target node, process %d %s", pid,
			 worker_ineligibility_reason_text(obstacle));
		return -EXDEV;
	}
	difference = other_attribute(w->record, &is.process.task);
	if (!difference && !has_mappings(w, &is, parent))
		difference = "other mappings";
	if (!difference && !has_descriptors(w, &is, parent))
		difference = "other descriptors";
	if (difference)
		snprintf(error, CKPT_ERROR_MAX, "process %d would have %s than on the source node", pid,
			 difference);
	return difference ? -EXDEV : 0;
}
