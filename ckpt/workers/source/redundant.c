// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the workers in whose files and mappings a check would find nothing new. A description lists everything that a
 * worker has not inherited, and siblings mostly open the same files. See draft.h.
 */
#include <search.h>
#include <string.h>

#include "ckpt/workers/source/draft.h"
#include "userland/lib/util/cleanup.h"

#define EXAMPLES 2 /* one of them may exit before the check reaches it */
/* The check compares larger numbers with the limits of the target. */
#define MAPPINGS_MAX 768
#define FD_END	     768
#define ENTRIES_MAX  16

enum use_kind { USE_DIRECTORY, USE_PROGRAM, USE_MAPPING, USE_DESCRIPTOR };

struct use {
	uint64_t user, kind, origin, file, flags; /* the key */
	pid_t example[EXAMPLES];
};

static int by_key(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct use, example));
}

/* Returns true if the worker is one of the first with this use. */
static bool is_example(void **uses, pid_t pid, struct use use)
{
	struct use **found = tfind(&use, uses, by_key);

	if (!found)
		found = must(tsearch(memcpy(must(malloc(sizeof(use))), &use, sizeof(use)), uses, by_key));
	for (pid_t *example = (*found)->example; example < (*found)->example + EXAMPLES; example++) {
		if (*example && *example != pid)
			continue;
		*example = pid;
		return true;
	}
	return false;
}

bool worker_is_redundant(const struct worker_description_draft *w, void **uses)
{
	const uid_t user = w->record.task.is.uid[1];
	/* A running process with very many fds has no description of them. */
	bool is_needed = w->descriptors.n != w->state.fds.n || w->state.vmas.n > MAPPINGS_MAX ||
			 worker_snapshot_max_fd_plus_one(&w->state) > FD_END || w->entries.n > ENTRIES_MAX;

	is_needed |= is_example(uses, w->pid, (struct use){user, USE_DIRECTORY, .file = w->record.directory});
	is_needed |= is_example(uses, w->pid, (struct use){user, USE_PROGRAM, .file = w->record.program});
	vector_each(m, w->mappings)
		is_needed |= is_example(uses, w->pid,
					(struct use){user, USE_MAPPING, m->origin, m->file, m->flags});
	vector_each(d, w->descriptors)
		is_needed |= is_example(uses, w->pid,
					(struct use){user, USE_DESCRIPTOR, d->origin, d->file, d->flags});
	return !is_needed;
}
