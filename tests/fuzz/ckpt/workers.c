// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the parser of the workers' descriptions. Every reference in an image that it accepts must be in range. The
 * input is also used as the arrays of a valid record, which the fuzzer would hardly find.
 */
#include <string.h>

#include "ckpt/workers/image.h"

static volatile size_t sink;

static void follow_worker(const struct workers_image *image, const struct worker_description *w)
{
	vector_each(m, w->mappings)
		if (m->origin == ORIGIN_FILE)
			sink = strlen(image->files.at[m->file]->path);
	vector_each(d, w->descriptors) {
		if (worker_find_fd_record(w, d->fd) != d)
			abort();
		if (d->origin == DESCRIPTOR_FILE)
			sink = strlen(image->files.at[d->file]->path);
		if (d->origin == DESCRIPTOR_PIPE || d->origin == DESCRIPTOR_DUPLICATE)
			sink = worker_find_fd_record(w, d->value)->origin;
	}
	vector_each(e, w->entries)
		sink = worker_find_fd_record(w, e->epoll)->fd + worker_find_fd_record(w, e->fd)->fd;
	vector_each(r, w->runs)
		if (r->address + r->pages * WORKER_PAGE > WORKER_ADDRESSES)
			abort();
}

static void parse(const void *head, size_t head_size, const uint8_t *data, size_t size)
{
	char *aligned = malloc(head_size + size + 1);
	struct workers_image image;

	memcpy((char *)memcpy(aligned, head, head_size) + head_size, data, size);
	if (workers_image_parse(&image, aligned, head_size + size) == 0)
		vector_each(w, image.workers)
			follow_worker(&image, w);
	workers_image_free(&image);
	free(aligned);
}

static void parse_as_arrays(const uint8_t *counts, const uint8_t *data, size_t size)
{
	struct {
		struct workers_image_header header;
		struct worker_process_record record;
	} head = {{.workers = 1},
		  {.task.is = {.pid = 3, .parent = 2},
		   .program = WORKER_AS_PARENT,
		   .directory = WORKER_AS_PARENT,
		   .mappings = counts[0] % 4U,
		   .descriptors = counts[1] % 4U,
		   .entries = counts[2] % 4U,
		   .runs = counts[3] % 4U}};
	const size_t needed = head.record.mappings * sizeof(struct worker_mapping_record) +
			      head.record.descriptors * sizeof(struct worker_fd_record) +
			      head.record.entries * sizeof(struct worker_epoll_entry) +
			      head.record.runs * sizeof(struct worker_page_run);

	memcpy(head.header.magic, WORKERS_MAGIC, sizeof(head.header.magic));
	parse(&head, sizeof(head), data, needed < size ? needed : size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	parse("", 0, data, size);
	if (size > 4)
		parse_as_arrays(data, data + 4, size - 4);
	return 0;
}
