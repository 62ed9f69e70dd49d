// SPDX-License-Identifier: GPL-2.0
/* Builds and compares process-tree snapshots. This file makes no kernel queries. */
#include "ckpt/check/verify/proctree.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "ckpt/error.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

void proctree_snapshot_add_process(struct proctree_snapshot *c, const struct proctree_process *p)
{
	c->process = grow(c->process, &c->process_size, c->processes * sizeof(*p), sizeof(*p));
	c->process[c->processes++] = *p;
}

void proctree_snapshot_add_fd(struct proctree_snapshot *c, const struct proctree_open_fd *f)
{
	c->file = grow(c->file, &c->file_size, c->files * sizeof(*f), sizeof(*f));
	c->file[c->files++] = *f;
}

void proctree_snapshot_free(struct proctree_snapshot *c)
{
	free(c->process);
	free(c->file);
}

static int by_pid(const void *a, const void *b)
{
	const struct proctree_process *x = a, *y = b;

	return (x->pid > y->pid) - (x->pid < y->pid);
}

static int by_pid_and_fd(const void *a, const void *b)
{
	const struct proctree_open_fd *x = a, *y = b;

	return x->pid != y->pid ? (x->pid > y->pid) - (x->pid < y->pid) : (x->fd > y->fd) - (x->fd < y->fd);
}

/* Sorts both lists. grow() is called first so that qsort() never gets NULL. */
static void sort(struct proctree_snapshot *c)
{
	c->process =
		grow(c->process, &c->process_size, c->processes * sizeof(*c->process), sizeof(*c->process));
	c->file = grow(c->file, &c->file_size, c->files * sizeof(*c->file), sizeof(*c->file));
	qsort(c->process, c->processes, sizeof(*c->process), by_pid);
	qsort(c->file, c->files, sizeof(*c->file), by_pid_and_fd);
}

/* ---- processes ------------------------------------------------------------------------------------ */

struct called {
	char text[48];
};

/* Formats a process for messages. `name` is empty for processes read from the images. */
static struct called describe_process(pid_t pid, const char *name)
{
	struct called c;

	snprintf(c.text, sizeof(c.text), "process %d%s%s%s", pid, *name ? " (" : "", name, *name ? ")" : "");
	return c;
}

static int compare_process(const struct proctree_process *was, const struct proctree_process *is,
			   char error[CKPT_ERROR_MAX])
{
	const struct {
		const char *what;
		long was, is;
	} all[] = {{"parent PID", was->parent, is->parent},
		   {"session ID", was->session, is->session},
		   {"process group", was->group, is->group},
		   {"thread count", was->threads, is->threads}};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		if (all[i].was == all[i].is)
			continue;
		snprintf(error, CKPT_ERROR_MAX, "%s had %s %ld but would be restored with %ld",
			 describe_process(was->pid, *was->name ? was->name : is->name).text, all[i].what,
			 all[i].was, all[i].is);
		return -EXDEV;
	}
	return 0;
}

/*
 * Skips zombies whose parent is not in the snapshot. Only ssi-init would reap them, and it may be omitted
 * from the images.
 */
static const struct proctree_process *skip_orphan_zombies(const struct proctree_process *p,
							  const struct proctree_process *end)
{
	while (p < end && !p->threads && !p->parent)
		p++;
	return p;
}

static int compare_processes(const struct proctree_snapshot *was, const struct proctree_snapshot *is,
			     char error[CKPT_ERROR_MAX])
{
	const struct proctree_process *a_end = was->process + was->processes,
				      *a = skip_orphan_zombies(was->process, a_end);
	const struct proctree_process *b_end = is->process + is->processes,
				      *b = skip_orphan_zombies(is->process, b_end);
	int err = 0;

	for (; !err && a < a_end && b < b_end && a->pid == b->pid;
	     a = skip_orphan_zombies(a + 1, a_end), b = skip_orphan_zombies(b + 1, b_end))
		err = compare_process(a, b, error);
	if (err || (a == a_end && b == b_end))
		return err;
	if (b == b_end || (a < a_end && a->pid < b->pid))
		snprintf(error, CKPT_ERROR_MAX, "%s, a child of %d, would be missing after the restore",
			 describe_process(a->pid, a->name).text, a->parent);
	else
		snprintf(error, CKPT_ERROR_MAX, "the restore would add an extra process %d, a child of %d",
			 b->pid, b->parent);
	return -EXDEV;
}

static const struct proctree_process *find(const struct proctree_snapshot *c, pid_t pid)
{
	const struct proctree_process key = {.pid = pid};

	return pid && c->processes ? bsearch(&key, c->process, c->processes, sizeof(key), by_pid) : nullptr;
}

/* Mirrors CRIU's search: the session can be restored if the parent is in it or an ancestor leads it. */
static bool has_session(const struct proctree_snapshot *c, const struct proctree_process *p, pid_t root)
{
	const struct proctree_process *above = find(c, p->parent);

	if (p->session == p->pid || p->parent == root || (above && above->session == p->session))
		return true;
	/* The snapshot is not atomic, so reused PIDs can form a cycle. */
	for (size_t left = c->processes; above && above->pid != p->session; left--)
		above = above->pid == root || !left ? nullptr : find(c, above->parent);
	return above;
}

static enum proctree_problem classify_process(const struct proctree_snapshot *c,
					      const struct proctree_process *p,
					      const struct proctree_process *root)
{
	const struct proctree_process *leader = find(c, p->group);

	if (p->headless)
		return PROCTREE_HEADLESS;
	if (leader && leader->group != leader->pid)
		return PROCTREE_DESERTED;
	if (p == root || p->pid == root->parent) /* the root's parent is not in the images */
		return PROCTREE_RESTORABLE;
	if (!p->parent)
		return PROCTREE_LOST;
	return has_session(c, p, root->pid) ? PROCTREE_RESTORABLE : PROCTREE_STRAY;
}

enum proctree_problem proctree_find_unrestorable_process(struct proctree_snapshot *c, pid_t root,
							 const struct proctree_process **who)
{
	const struct proctree_process *first;
	enum proctree_problem is = PROCTREE_RESTORABLE;

	sort(c);
	first = find(c, root);
	for (size_t i = 0; first && !is && i < c->processes; i++) {
		*who = &c->process[i];
		is = classify_process(c, *who, first);
	}
	return is;
}

/* ---- files ---------------------------------------------------------------------------------------- */

static const char *const kinds[] = {"file", "pipe", "socket"};

static int report_file_mismatch(char error[CKPT_ERROR_MAX], const struct proctree_open_fd *f,
				const char *what)
{
	snprintf(error, CKPT_ERROR_MAX, "fd %d of process %d (a %s) %s", f->fd, f->pid, kinds[f->kind], what);
	return -EXDEV;
}

static int compare_file(const struct proctree_open_fd *was, const struct proctree_open_fd *is,
			char error[CKPT_ERROR_MAX])
{
	if (was->kind != is->kind)
		return report_file_mismatch(error, was, "would be restored as a different file type");
	if (was->state == PROCTREE_OTHER)
		return 0;
	if (was->state != is->state)
		return report_file_mismatch(error, was,
					    was->state == PROCTREE_LISTENS ? "would no longer be listening"
									   : "would lose its connection");
	return was->port == is->port && was->peer == is->peer
		       ? 0
		       : report_file_mismatch(error, was, "would be restored with a different port");
}

struct pair {
	const struct proctree_open_fd *was, *is;
};

static int by_old_identity(const void *a, const void *b)
{
	const struct pair *x = a, *y = b;

	return (x->was->thing > y->was->thing) - (x->was->thing < y->was->thing);
}

static int by_new_identity(const void *a, const void *b)
{
	const struct pair *x = a, *y = b;

	return (x->is->thing > y->is->thing) - (x->is->thing < y->is->thing);
}

/* Checks that fds share a pipe or socket afterwards if and only if they shared it before. */
static int compare_sharing(struct pair *all, size_t n, char error[CKPT_ERROR_MAX])
{
	if (n)
		qsort(all, n, sizeof(*all), by_old_identity);
	for (size_t i = 1; i < n; i++)
		if (all[i].was->thing == all[i - 1].was->thing && all[i].is->thing != all[i - 1].is->thing)
			return report_file_mismatch(error, all[i].was,
						    "would no longer be shared with another process or fd");
	if (n)
		qsort(all, n, sizeof(*all), by_new_identity);
	for (size_t i = 1; i < n; i++)
		if (all[i].is->thing == all[i - 1].is->thing && all[i].was->thing != all[i - 1].was->thing)
			return report_file_mismatch(error, all[i].was,
						    "would be shared with an unrelated fd");
	return 0;
}

static int compare_files(const struct proctree_snapshot *was, const struct proctree_snapshot *is,
			 char error[CKPT_ERROR_MAX])
{
	_free_ struct pair *things = must(calloc(was->files + 1, sizeof(*things)));
	const struct proctree_open_fd *b = is->file, *end = b + is->files;
	size_t n = 0;
	int err = 0;

	for (const struct proctree_open_fd *a = was->file; !err && a < was->file + was->files; a++) {
		while (b < end && by_pid_and_fd(b, a) < 0)
			b++;
		if (b == end || by_pid_and_fd(a, b))
			return report_file_mismatch(error, a, "would be missing after the restore");
		err = compare_file(a, b, error);
		if (!err && a->thing && b->thing)
			things[n++] = (struct pair){a, b};
	}
	return err ?: compare_sharing(things, n, error);
}

int proctree_snapshot_verify_nothing_lost(struct proctree_snapshot *was, struct proctree_snapshot *is,
					  char error[CKPT_ERROR_MAX])
{
	sort(was);
	sort(is);
	return compare_processes(was, is, error) ?: compare_files(was, is, error);
}
