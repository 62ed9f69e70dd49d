// SPDX-License-Identifier: GPL-2.0
/*
 * Reads and writes pagemap images. An image has one message with the ID of the pages file, followed by one
 * message per run of pages.
 */
#include "ckpt/memory/pagemap.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/images/images.h"
#include "userland/lib/util/cleanup.h"

#define ROUNDS ".rounds" /* the original parent link */

enum head_field { HEAD_PAGES_ID = 1 };
enum run_field { RUN_START = 1, RUN_PAGES_32 = 2, RUN_IN_PARENT = 3, RUN_FLAGS = 4, RUN_PAGES = 5 };

struct entry {
	uint64_t start, pages, offset;
	unsigned int flags;
	unsigned int round; /* relative to this image */
};

struct image {
	struct entry *entry;
	size_t n, at; /* at is a cursor; lookups only move forward */
};

/* ---- a single image ---- */

static int parse_head(struct rpc_reader *file, uint32_t *pages_id)
{
	struct rpc_reader message;
	struct rpc_field f;
	int err;

	if (criu_image_begin(file, CRIU_IMAGE_PAGEMAP) < 0 || criu_image_next(file, &message) <= 0)
		return -EPROTO;
	while ((err = rpc_next(&message, &f)) > 0)
		if (f.number == HEAD_PAGES_ID)
			*pages_id = (uint32_t)f.value;
	return err;
}

static int parse_entry(struct rpc_reader message, struct entry *e)
{
	struct rpc_field f;
	bool wide = false;
	int err;

	*e = (struct entry){.flags = PAGEMAP_PRESENT};
	while ((err = rpc_next(&message, &f)) > 0) {
		if (f.number == RUN_START)
			e->start = f.value;
		else if (f.number == RUN_PAGES || (f.number == RUN_PAGES_32 && !wide))
			e->pages = f.value;
		else if (f.number == RUN_FLAGS)
			e->flags = (unsigned int)f.value;
		else if (f.number == RUN_IN_PARENT && f.value)
			e->flags = PAGEMAP_IN_PARENT;
		wide |= f.number == RUN_PAGES;
	}
	return err < 0 || e->start % PAGEMAP_PAGE || e->pages > UINT64_MAX / PAGEMAP_PAGE / 2 ||
			       e->start > UINT64_MAX / 2
		       ? -EPROTO
		       : 0;
}

static int parse(struct rpc_reader file, struct image *out, uint32_t *pages_id)
{
	size_t room = 0;
	struct rpc_reader message;
	uint64_t offset = 0, end = 0;
	int err = parse_head(&file, pages_id);

	while (!err && (err = criu_image_next(&file, &message)) > 0) {
		struct entry *e;

		if (out->n == room) {
			room = room * 2 + 64;
			e = realloc(out->entry, room * sizeof(*e));
			if (!e)
				return -ENOMEM;
			out->entry = e;
		}
		e = &out->entry[out->n++];
		err = parse_entry(message, e);
		if (!err && e->start < end)
			err = -EPROTO;
		end = e->start + e->pages * PAGEMAP_PAGE;
		e->offset = offset;
		if (e->flags & PAGEMAP_PRESENT)
			offset += e->pages * PAGEMAP_PAGE;
	}
	return err;
}

static int read_image(int dir, int pid, struct image *out, uint32_t *pages_id)
{
	char name[32];
	_free_ unsigned char *data = NULL;
	size_t size;
	int err;

	snprintf(name, sizeof(name), "pagemap-%d.img", pid);
	err = criu_image_load(dir, name, &data, &size);
	return err ?: parse((struct rpc_reader){data, data + size}, out, pages_id);
}

/* ---- the chain of iterations ---- */

struct chain {
	struct image image[PAGEMAP_ROUNDS];
	unsigned int n;
	struct pagemap *out;
};

int pagemap_add(struct pagemap *m, const struct pagemap_run *r)
{
	struct pagemap_run *last = m->n ? &m->run[m->n - 1] : NULL;

	if (last && last->start + last->pages * PAGEMAP_PAGE == r->start && last->round == r->round &&
	    last->lazy == r->lazy && last->silent == r->silent && last->empty == r->empty &&
	    last->offset + last->pages * PAGEMAP_PAGE == r->offset) {
		last->pages += r->pages;
		return 0;
	}
	if (m->n == m->room) {
		size_t room = m->room * 2 + 64;
		struct pagemap_run *more = realloc(m->run, room * sizeof(*more));

		if (!more)
			return -ENOMEM;
		m->run = more;
		m->room = room;
	}
	m->run[m->n++] = *r;
	return 0;
}

/* Locates the pages from `start` to `end` in this iteration or in earlier ones. */
static int resolve(struct chain *c, unsigned int round, uint64_t start, uint64_t end)
{
	struct image *i = &c->image[round];
	int err = 0;

	while (!err && start < end) {
		const struct entry *e;
		uint64_t stop;

		while (i->at < i->n && i->entry[i->at].start + i->entry[i->at].pages * PAGEMAP_PAGE <= start)
			i->at++;
		e = &i->entry[i->at];
		if (i->at == i->n || e->start > start)
			return -EPROTO;
		stop = e->start + e->pages * PAGEMAP_PAGE;
		stop = stop < end ? stop : end;
		if (e->flags & PAGEMAP_PRESENT)
			err = pagemap_add(c->out,
					  &(struct pagemap_run){.start = start,
								.pages = (stop - start) / PAGEMAP_PAGE,
								.offset = e->offset + start - e->start,
								.round = round + e->round,
								.lazy = e->flags & PAGEMAP_LAZY});
		else
			err = round + 1 < c->n ? resolve(c, round + 1, start, stop) : -EPROTO;
		start = stop;
	}
	return err;
}

/* Loads the runs that were cached when this iteration arrived, as one self-contained image. */
static int read_runs(struct chain *c, int dir, int pid)
{
	struct image *i = &c->image[c->n];
	struct pagemap m;
	int err = pagemap_load(&m, dir, PAGEMAP_RUNS, pid);

	if (!err && c->n + m.rounds > PAGEMAP_ROUNDS)
		err = -EFBIG;
	if (!err)
		i->entry = calloc(m.n + 1, sizeof(*i->entry));
	for (; !err && i->entry && i->n < m.n; i->n++) {
		const struct pagemap_run *r = &m.run[i->n];

		i->entry[i->n] = (struct entry){r->start, r->pages, r->offset,
						PAGEMAP_PRESENT | (r->lazy ? PAGEMAP_LAZY : 0), r->round};
	}
	if (!err)
		memcpy(c->out->pages_id + c->n, m.pages_id, m.rounds * sizeof(*m.pages_id));
	if (!err)
		c->out->rounds += m.rounds;
	if (err != -ENOENT)
		pagemap_free(&m);
	return err ?: i->entry ? 0 : -ENOMEM;
}

/* Reads all images of the process. An iteration has no image for a process that started after it. */
static int read_chain(struct chain *c, int dir, int pid)
{
	int at = dup(dir), err = at < 0 ? -errno : 0;

	while (!err && c->n < PAGEMAP_ROUNDS) {
		int parent;

		err = c->n ? read_runs(c, at, pid) : -ENOENT;
		if (!err)
			c->n++;
		if (err != -ENOENT)
			break;
		err = read_image(at, pid, &c->image[c->n], &c->out->pages_id[c->n]);
		if (err)
			break;
		c->n++;
		c->out->rounds++;
		parent = openat(at, CKPT_PARENT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (parent < 0)
			break;
		close(at);
		at = parent;
	}
	if (at >= 0)
		close(at);
	return err == -ENOENT && c->n ? 0 : err;
}

int pagemap_read(struct pagemap *m, int dir, int pid)
{
	struct chain *c = calloc(1, sizeof(*c));
	int err;

	*m = (struct pagemap){0};
	if (!c)
		return -ENOMEM;
	c->out = m;
	err = read_chain(c, dir, pid);
	for (size_t i = 0; !err && i < c->image[0].n; i++) {
		const struct entry *e = &c->image[0].entry[i];

		err = resolve(c, 0, e->start, e->start + e->pages * PAGEMAP_PAGE);
	}
	for (unsigned int i = 0; i < PAGEMAP_ROUNDS; i++)
		free(c->image[i].entry);
	free(c);
	if (err)
		pagemap_free(m);
	return err;
}

void pagemap_free(struct pagemap *m)
{
	free(m->run);
	*m = (struct pagemap){0};
}

/* ---- writing ------------------------------------------------------------------------------- */

struct written {
	const struct pagemap *map;
	pagemap_flags_fn *flags;
};

static int put_run(FILE *f, struct criu_rpc *m, uint64_t start, uint64_t pages, unsigned int flags)
{
	m->len = 0;
	rpc_put_int(m, RUN_START, start);
	rpc_put_int(m, RUN_PAGES_32, pages > UINT32_MAX ? 0 : pages);
	rpc_put_int(m, RUN_FLAGS, flags);
	rpc_put_int(m, RUN_PAGES, pages);
	return criu_image_put(f, m->data, m->len);
}

static int put_all(FILE *f, const void *arg)
{
	const struct written *w = arg;
	const struct pagemap *m = w->map;
	struct criu_rpc message = {0};
	int err;

	rpc_put_int(&message, HEAD_PAGES_ID, m->pages_id[0]);
	err = criu_image_put_head(f, CRIU_IMAGE_PAGEMAP) ?: criu_image_put(f, message.data, message.len);
	for (size_t i = 0, next; !err && i < m->n; i = next) {
		unsigned int what = w->flags(&m->run[i]);
		uint64_t pages = m->run[i].pages;

		/* Merge adjacent runs. The image does not record file offsets. */
		for (next = i + 1; next < m->n && w->flags(&m->run[next]) == what &&
				   m->run[next].start == m->run[i].start + pages * PAGEMAP_PAGE;
		     next++)
			pages += m->run[next].pages;
		if (what)
			err = put_run(f, &message, m->run[i].start, pages, what);
	}
	return err;
}

int pagemap_write(const struct pagemap *m, int dir, int pid, pagemap_flags_fn *flags)
{
	char name[32];

	snprintf(name, sizeof(name), "pagemap-%d.img", pid);
	return criu_image_replace(dir, name, put_all, &(struct written){m, flags});
}

/* ---- private format, in host byte order ---- */

static int put_plain(FILE *f, const void *arg)
{
	const struct pagemap *m = arg;

	return fwrite(&m->rounds, sizeof(m->rounds), 1, f) == 1 &&
			       fwrite(m->pages_id, sizeof(m->pages_id), 1, f) == 1 &&
			       (!m->n || fwrite(m->run, sizeof(*m->run), m->n, f) == m->n)
		       ? 0
		       : -EIO;
}

int pagemap_save(const struct pagemap *m, int dir, const char *name, int pid)
{
	char file[48];

	snprintf(file, sizeof(file), "%s-%d", name, pid);
	return criu_image_replace(dir, file, put_plain, m);
}

int pagemap_load(struct pagemap *m, int dir, const char *name, int pid)
{
	const size_t head = sizeof(m->rounds) + sizeof(m->pages_id);
	_free_ unsigned char *data = NULL;
	char file[48];
	size_t size;
	int err;

	*m = (struct pagemap){0};
	snprintf(file, sizeof(file), "%s-%d", name, pid);
	err = criu_image_load(dir, file, &data, &size);
	if (!err && (size < head || (size - head) % sizeof(*m->run)))
		err = -EPROTO;
	if (err)
		return err;
	memcpy(&m->rounds, data, sizeof(m->rounds));
	memcpy(m->pages_id, data + sizeof(m->rounds), sizeof(m->pages_id));
	m->n = m->room = (size - head) / sizeof(*m->run);
	m->run = malloc(size - head + 1);
	if (!m->run)
		return -ENOMEM;
	memcpy(m->run, data + head, size - head);
	return 0;
}

/* ---- files and directories ----------------------------------------------------------------- */

int pagemap_parent(int dir, const char *parent)
{
	if (renameat(dir, CKPT_PARENT, dir, ROUNDS) < 0 && errno != ENOENT)
		return -errno;
	return symlinkat(parent, dir, CKPT_PARENT) < 0 ? -errno : 0;
}

int pagemap_pages(const struct pagemap *m, int dir, unsigned int round)
{
	char path[PAGEMAP_ROUNDS * sizeof(CKPT_PARENT) + 64] = "";
	int fd;

	if (round)
		strcpy(path, faccessat(dir, ROUNDS, F_OK, 0) == 0 ? ROUNDS "/" : CKPT_PARENT "/");
	for (unsigned int i = 1; i < round; i++)
		strcat(path, CKPT_PARENT "/");
	snprintf(path + strlen(path), 32, "pages-%u.img", m->pages_id[round]);
	fd = openat(dir, path, O_RDWR | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

/*
 * Lists all processes before calling fn, because reading a directory while modifying it might never finish.
 */
int pagemap_each(int dir, int (*fn)(void *arg, int dir, int pid), void *arg)
{
	int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), err = 0, pid, end;
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	_free_ int *pids = NULL;
	struct dirent *e;
	size_t n = 0;

	if (!d)
		return -errno;
	while (!err && (e = readdir(d))) {
		int *more;

		if (sscanf(e->d_name, "pagemap-%d.img%n", &pid, &end) != 1 || e->d_name[end])
			continue;
		more = realloc(pids, (n + 1) * sizeof(*pids));
		if (more) {
			pids = more;
			pids[n++] = pid;
		}
		err = more ? 0 : -ENOMEM;
	}
	closedir(d);
	for (size_t i = 0; !err && i < n; i++)
		err = fn(arg, dir, pids[i]);
	return err;
}
