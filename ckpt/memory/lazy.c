// SPDX-License-Identifier: GPL-2.0
/*
 * Chooses the pages to restore lazily. CRIU marks the eligible ones: private, anonymous and not part of an
 * active stack. An eligible page is still restored eagerly in two cases:
 *
 * - It changed since the last pre-copy iteration. Such pages are few and will be needed soon.
 *   This rule does not apply if there was no pre-copy.
 * - Another process has a page at the same address. The two may share it since a fork(), and a
 *   lazy restore would give each its own copy.
 */
#include "ckpt/memory/lazy.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/memory/areas.h"
#include "ckpt/images/images.h"
#include "ckpt/memory/pagemap.h"
#include "userland/lib/util/cleanup.h"

#define NEEDED                                                                            \
	(UFFD_FEATURE_EVENT_FORK | UFFD_FEATURE_EVENT_REMAP | UFFD_FEATURE_EVENT_REMOVE | \
	 UFFD_FEATURE_EVENT_UNMAP)

#define EARLY "early" /* image directory that CRIU treats as the parent iteration */

struct process {
	int pid;
	struct pagemap map;
	struct areas mappings;
};

struct processes {
	struct process *list;
	size_t n;
};

bool ckpt_lazy_works(void)
{
	_close_ int fd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);
	struct uffdio_api api = {.api = UFFD_API, .features = NEEDED};

	return fd >= 0 && sysconf(_SC_PAGESIZE) == (long)PAGEMAP_PAGE && ioctl(fd, UFFDIO_API, &api) == 0;
}

static int add_process(void *arg, int dir, int pid)
{
	struct processes *all = arg;
	struct process *more = realloc(all->list, (all->n + 1) * sizeof(*more)), *p;
	int err;

	if (!more)
		return -ENOMEM;
	all->list = more;
	p = &more[all->n];
	*p = (struct process){.pid = pid};
	err = pagemap_read(&p->map, dir, pid);
	if (err)
		return err;
	all->n++;
	return areas_read(&p->mappings, dir, pid) ?: areas_apply(&p->mappings, &p->map);
}

/* ---- choosing pages ---- */

static int by_start(const void *a, const void *b)
{
	const struct pagemap_run *x = *(struct pagemap_run *const *)a, *y = *(struct pagemap_run *const *)b;

	return (x->start > y->start) - (x->start < y->start);
}

static uint64_t end_of(const struct pagemap_run *r)
{
	return r->start + r->pages * PAGEMAP_PAGE;
}

/* The runs of one process never overlap, so any overlap is between two processes. */
static int find_shared(struct pagemap_run **run, size_t n, struct areas *out)
{
	uint64_t end = 0, known = 0; /* highest run end so far; end of the range already in `out` */
	int err = 0;

	qsort(run, n, sizeof(struct pagemap_run *), by_start);
	for (size_t i = 0; !err && i < n; i++) {
		uint64_t stop = end_of(run[i]), from = run[i]->start > known ? run[i]->start : known,
			 to = stop < end ? stop : end;

		if (from < to) {
			err = areas_add(out, (struct area){known, from, .lazy = true})
				      ?: areas_add(out, (struct area){from, to, .lazy = false});
			known = to;
		}
		end = stop > end ? stop : end;
	}
	return err ?: areas_add(out, (struct area){known, UINT64_MAX, .lazy = true});
}

static int exclude_shared(struct processes *all, struct pagemap_run **run, size_t n)
{
	struct areas areas = {0};
	int err = find_shared(run, n, &areas);

	for (size_t i = 0; !err && i < all->n; i++)
		err = areas_apply(&areas, &all->list[i].map);
	free(areas.list);
	return err;
}

static bool has_no_parent_pages(const struct pagemap *m)
{
	size_t i = 0;

	while (i < m->n && !m->run[i].round)
		i++;
	return i == m->n;
}

static int choose_lazy_pages(struct processes *all)
{
	_free_ struct pagemap_run **run = NULL;
	size_t n = 0, runs = 0;

	for (size_t i = 0; i < all->n; i++)
		runs += all->list[i].map.n;
	run = calloc(runs + 1, sizeof(struct pagemap_run *));
	if (!run)
		return -ENOMEM;
	for (size_t i = 0; i < all->n; i++) {
		struct pagemap *m = &all->list[i].map;
		bool whole = has_no_parent_pages(m);

		for (size_t k = 0; k < m->n; k++) {
			m->run[k].lazy &= m->run[k].round || whole;
			if (m->run[k].lazy)
				run[n++] = &m->run[k];
		}
	}
	return all->n > 1 ? exclude_shared(all, run, n) : 0;
}

/*
 * A lazy restore needs an extra copy of the eager pages from earlier iterations. It pays off only if the
 * lazy pages outnumber those.
 */
static bool lazy_pays_off(const struct processes *all)
{
	uint64_t later = 0, copied = 0;

	for (size_t i = 0; i < all->n; i++) {
		const struct pagemap *m = &all->list[i].map;

		for (size_t k = 0; k < m->n; k++) {
			later += m->run[k].lazy ? m->run[k].pages : 0;
			copied += !m->run[k].lazy && m->run[k].round ? m->run[k].pages : 0;
		}
	}
	return later > copied;
}

static void make_all_eager(struct processes *all)
{
	for (size_t i = 0; i < all->n; i++)
		for (size_t k = 0; k < all->list[i].map.n; k++)
			all->list[i].map.run[k].lazy = false;
}

/* ---- rewriting the images ---- */

static unsigned int flags_last(const struct pagemap_run *r)
{
	if (r->round == 0)
		return PAGEMAP_PRESENT | (r->lazy ? PAGEMAP_LAZY : 0);
	return r->lazy ? PAGEMAP_LAZY : PAGEMAP_IN_PARENT;
}

static unsigned int flags_early(const struct pagemap_run *r)
{
	return r->round && !r->lazy ? PAGEMAP_PRESENT : PAGEMAP_NONE;
}

static unsigned int flags_all(const struct pagemap_run *r)
{
	return PAGEMAP_PRESENT;
}

static int copy_run(const struct pagemap_run *r, int from, int to)
{
	off_t at = (off_t)r->offset;
	size_t left = r->pages * PAGEMAP_PAGE;

	while (left) {
		ssize_t n = sendfile(to, from, &at, left);

		if (n <= 0)
			return n ? -errno : -EIO;
		left -= (size_t)n;
	}
	return 0;
}

/* Copies the pages from earlier iterations that must be restored eagerly. */
static int write_early(const struct pagemap *m, int dir, int early, int pid)
{
	char name[32];
	int from[PAGEMAP_ROUNDS], err = 0;
	_close_ int to = -1;

	snprintf(name, sizeof(name), "pages-%u.img", m->pages_id[0]);
	to = openat(early, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (to < 0)
		return -errno;
	memset(from, -1, sizeof(from));
	for (size_t i = 0; !err && i < m->n; i++) {
		const struct pagemap_run *r = &m->run[i];

		if (flags_early(r) == PAGEMAP_NONE)
			continue;
		if (from[r->round] < 0)
			from[r->round] = pagemap_pages(m, dir, r->round);
		err = from[r->round] < 0 ? from[r->round] : copy_run(r, from[r->round], to);
	}
	for (unsigned int i = 0; i < PAGEMAP_ROUNDS; i++)
		close_fd(&from[i]);
	return err ?: pagemap_write(m, early, pid, flags_early);
}

/*
 * Saves the runs for the server. It also needs the present and empty ranges, because another mapping may
 * take their place when they are moved or unmapped.
 */
static int save_server_runs(struct process *p, int dir)
{
	return areas_keep_tracked(&p->mappings, &p->map)
		       ?: pagemap_save(&p->map, dir, CKPT_LAZY_RUNS, p->pid);
}

static void remove_early(const struct processes *all, int early)
{
	char name[32];

	for (size_t i = 0; i < all->n; i++) {
		snprintf(name, sizeof(name), "pages-%u.img", all->list[i].map.pages_id[0]);
		unlinkat(early, name, 0);
		snprintf(name, sizeof(name), "pagemap-%d.img", all->list[i].pid);
		unlinkat(early, name, 0);
	}
}

/*
 * Always creates a parent iteration, even an empty one. Only then does CRIU stop the kernel from collapsing
 * single pages into huge pages, whose zero-filled remainder would hide the lazy pages. Returns false if
 * there is not enough space.
 */
static bool make_early(const struct processes *all, int dir)
{
	_close_ int early = -1;
	int err = mkdirat(dir, EARLY, 0700);

	if (!err)
		early = openat(dir, EARLY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (early < 0)
		return false;
	for (size_t i = 0; !err && i < all->n; i++)
		err = write_early(&all->list[i].map, dir, early, all->list[i].pid);
	if (err)
		remove_early(all, early);
	return !err;
}

static int write_all(struct processes *all, int dir)
{
	bool early = lazy_pays_off(all) && make_early(all, dir);
	int err = 0;

	if (!early)
		make_all_eager(all);
	for (size_t i = 0; !err && i < all->n; i++) {
		struct process *p = &all->list[i];

		err = pagemap_write(&p->map, dir, p->pid, flags_last) ?: save_server_runs(p, dir);
	}
	return err || !early ? err : pagemap_parent(dir, EARLY);
}

int ckpt_lazy_mark(const char *dir)
{
	_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct processes all = {0};
	int err = fd < 0 ? -errno : pagemap_each(fd, add_process, &all);

	if (!err)
		err = choose_lazy_pages(&all) ?: write_all(&all, fd);
	for (size_t i = 0; i < all.n; i++) {
		pagemap_free(&all.list[i].map);
		free(all.list[i].mappings.list);
	}
	free(all.list);
	return err;
}

/* ---- after each pre-copy iteration ---- */

static int save_runs(void *arg, int dir, int pid)
{
	struct pagemap m;
	int err = pagemap_read(&m, dir, pid);

	if (err)
		return err;
	err = pagemap_save(&m, dir, PAGEMAP_RUNS, pid);
	pagemap_free(&m);
	return err;
}

int ckpt_lazy_round_received(const char *dir)
{
	_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -errno : pagemap_each(fd, save_runs, NULL);
}

static int write_flat(void *arg, int dir, int pid)
{
	struct pagemap m;
	int err = pagemap_read(&m, dir, pid);

	if (err)
		return err;
	err = pagemap_write(&m, dir, pid, flags_all);
	pagemap_free(&m);
	return err;
}

int ckpt_lazy_round_sent(const char *dir)
{
	_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err = fd < 0 ? -errno : pagemap_each(fd, write_flat, NULL);

	if (!err && unlinkat(fd, CKPT_PARENT, 0) < 0 && errno != ENOENT)
		err = -errno;
	return err;
}
