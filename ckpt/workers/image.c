// SPDX-License-Identifier: GPL-2.0
/* Parses and validates the descriptions of the workers. This file also runs inside CRIU. See image.h. */
#include "ckpt/workers/image.h"

#include <elf.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/images/crc32c.h"

static int by_number(const void *fd, const void *element)
{
	const uint64_t wanted = *(const uint64_t *)fd, is = ((const struct worker_fd_record *)element)->fd;

	return (wanted > is) - (wanted < is);
}

const struct worker_fd_record *worker_find_fd_record(const struct worker_description *w, uint64_t fd)
{
	return bsearch(&fd, w->descriptors.at, w->descriptors.n, sizeof(*w->descriptors.at), by_number);
}

uint32_t worker_checksum_elf_first_page(int fd)
{
	char page[WORKER_PAGE];
	const ssize_t n = pread(fd, page, sizeof(page), 0);

	return n > SELFMAG && memcmp(page, ELFMAG, SELFMAG) == 0 ? ckpt_crc32c(0, page, (size_t)n) : 0;
}

bool worker_checksum_page_run(int memory, const struct worker_page_run *run, uint32_t *checksum)
{
	char page[WORKER_PAGE];

	*checksum = 0;
	for (uint64_t i = 0; i < run->pages; i++) {
		if (pread(memory, page, sizeof(page), (off_t)(run->address + i * WORKER_PAGE)) !=
		    sizeof(page))
			return false;
		*checksum = ckpt_crc32c(*checksum, page, sizeof(page));
	}
	return true;
}

/* ---- validation ---- */

static bool is_range(uint64_t above, uint64_t start, uint64_t end)
{
	return above <= start && start < end && end <= WORKER_ADDRESSES && !((start | end) % WORKER_PAGE) &&
	       (end <= WORKER_SCRIPT || start >= WORKER_SCRIPT + WORKER_SCRIPT_MAX);
}

static bool mappings_are_valid(const struct worker_description *w, size_t files)
{
	uint64_t above = 0;

	vector_each(m, w->mappings) {
		const bool follows_kept = above == m->start && above && m[-1].origin == ORIGIN_KEPT;
		const bool precedes_kept = m + 1 < vector_end(w->mappings) && m[1].start == m->end &&
					   m[1].origin == ORIGIN_KEPT;

		if (!is_range(above, m->start, m->end) || m->origin > ORIGIN_SPECIAL ||
		    m->flags & ~(VMA_CREATED | VMA_MAY_WRITE) ||
		    (m->origin == ORIGIN_FILE && m->file >= files) ||
		    (m->origin == ORIGIN_EXTENDED && !follows_kept) ||
		    (m->origin == ORIGIN_GROWN && !precedes_kept))
			return false;
		above = m->end;
	}
	return true;
}

static bool descriptor_is_valid(const struct worker_description *w, const struct worker_fd_record *d,
				size_t files)
{
	const struct worker_fd_record *other = worker_find_fd_record(w, d->value);

	switch (d->origin) {
	case DESCRIPTOR_INHERITED:
		return d->value < WORKER_FD_END;
	case DESCRIPTOR_DUPLICATE:
		return other && other < d && worker_fd_needs_own_open_file(other);
	case DESCRIPTOR_FILE:
		return d->file < files;
	case DESCRIPTOR_PIPE:
		return other && other->origin == DESCRIPTOR_PIPE && other->value == d->fd &&
		       (other->flags & O_ACCMODE) + (d->flags & O_ACCMODE) == O_RDONLY + O_WRONLY;
	default:
		return d->origin < DESCRIPTOR_PIPE;
	}
}

static bool descriptors_are_valid(const struct worker_description *w, size_t files)
{
	vector_each(d, w->descriptors)
		if (d->fd >= WORKER_FD_END || (d > w->descriptors.at && d[-1].fd >= d->fd))
			return false;
	vector_each(d, w->descriptors)
		if (d->flags & ~(uint32_t)WORKER_OPEN_FLAGS || !descriptor_is_valid(w, d, files))
			return false;
	vector_each(e, w->entries) {
		const struct worker_fd_record *set = worker_find_fd_record(w, e->epoll);

		if (!set || set->origin != DESCRIPTOR_EPOLL || !worker_find_fd_record(w, e->fd))
			return false;
	}
	return true;
}

static bool runs_are_valid(const struct worker_description *w)
{
	uint64_t above = 0;

	vector_each(r, w->runs) {
		if (r->kind > RUN_INHERITED ||
		    !is_range(above, r->address, r->address + r->pages * WORKER_PAGE))
			return false;
		above = r->address + r->pages * WORKER_PAGE;
	}
	return true;
}

static bool record_is_valid(const struct worker_process_record *r, size_t files)
{
	const struct worker_identity *is = &r->task.is;

	if (r->task.signals > WORKER_PENDING_MAX)
		return false;
	for (const struct worker_signal *s = r->task.signal; s < r->task.signal + r->task.signals; s++)
		if ((uint32_t)s->info[0] - 1 >= WORKER_SIGNAL_COUNT)
			return false;
	return is->pid > 1 && is->parent > 0 && is->pid != is->parent && is->groups <= WORKER_GROUPS_MAX &&
	       !is->name[sizeof(is->name) - 1] && r->task.alarm_ns >= 0 && r->task.alarm_interval_ns >= 0 &&
	       (r->program == WORKER_AS_PARENT || r->program < files) &&
	       (r->directory == WORKER_AS_PARENT || r->directory < files);
}

/* ---- parsing ---- */

struct input {
	const char *at;
	size_t left;
};

/* Returns NULL if the input is too short. */
static const void *take_array(struct input *in, uint64_t n, size_t element)
{
	const char *array = in->at;

	if (n > in->left / element)
		return nullptr;
	in->at += n * element;
	in->left -= n * element;
	return array;
}

static bool parse_file(struct workers_image *image, struct input *in)
{
	const struct worker_file_record *f = take_array(in, 1, sizeof(*f));

	if (!f || !f->path_size || f->path_size % 8 || f->path_size > PATH_MAX ||
	    !take_array(in, f->path_size, 1) || f->path[0] != '/' || f->path[f->path_size - 1] ||
	    f->rule > FILE_IS_VIRTUAL)
		return false;
	vector_push(image->files, f);
	return true;
}

#define take_section(in, w, name) \
	((w).name.at = take_array(in, (w).name.n = (w).record->name, sizeof(*(w).name.at)))

static bool parse_worker(struct workers_image *image, struct input *in)
{
	struct worker_description w = {take_array(in, 1, sizeof(*w.record))};

	if (!w.record || !take_section(in, w, mappings) || !take_section(in, w, descriptors) ||
	    !take_section(in, w, entries) || !take_section(in, w, runs))
		return false;
	vector_push(image->workers, w);
	return record_is_valid(w.record, image->files.n) && mappings_are_valid(&w, image->files.n) &&
	       descriptors_are_valid(&w, image->files.n) && runs_are_valid(&w);
}

int workers_image_parse(struct workers_image *image, const void *data, size_t size)
{
	struct input in = {data, size};
	const struct workers_image_header *header = take_array(&in, 1, sizeof(*header));
	bool is_valid = header && memcmp(header->magic, WORKERS_MAGIC, sizeof(header->magic)) == 0;

	*image = (struct workers_image){0};
	for (uint32_t i = 0; is_valid && i < header->files; i++)
		is_valid = parse_file(image, &in);
	for (uint32_t i = 0; is_valid && i < header->workers; i++)
		is_valid = parse_worker(image, &in);
	return is_valid && !in.left ? 0 : -EPROTO;
}

int workers_image_load(struct workers_image *image, int images)
{
	unsigned char *data = nullptr;
	size_t size = 0;
	int err;

	*image = (struct workers_image){0};
	err = criu_image_read_whole_file(images, WORKERS_IMAGE, &data, &size)
		      ?: workers_image_parse(image, data, size);
	image->data = data;
	return err;
}

void workers_image_free(struct workers_image *image)
{
	free(image->data);
	vector_free(image->files);
	vector_free(image->workers);
}
