// SPDX-License-Identifier: GPL-2.0
/*
 * Sends the changed ranges and the attributes of an inode. If the ranges are unknown, it sends checksums, and the
 * receiver asks for the blocks that differ. The application may write meanwhile, because each write leads to
 * another report or comparison.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "ckpt/datastream/attributes.h"
#include "ckpt/datastream/sender.h"
#include "userland/lib/util/cleanup.h"

struct file {
	struct sent_directory *dir;
	int fd;
	uint64_t size;
};

typedef int chunk_fn(const struct file *f, uint64_t at, size_t len);

static uint64_t min(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static int put_data(const struct file *f, uint64_t at, size_t len)
{
	char *payload = wire_reserve_space(f->dir->sender);
	const ssize_t n = payload ? file_read(f->fd, payload, len, at) : -ECONNRESET;

	if (n > 0)
		wire_append_bytes(f->dir->sender,
				  (struct stream_record){RECORD_DATA, f->dir->number, (uint32_t)n, at, 0});
	return n < 0 ? (int)n : 0;
}

static int put_sums(const struct file *f, uint64_t at, size_t len)
{
	struct data_sender *s = f->dir->sender;
	struct data_sum sums[CHUNK_BLOCKS];
	const int n = file_compute_checksums(&s->summer, f->fd, at, len, sums);

	s->summed += len;
	return n < 0 ? n
		     : wire_put_record(s,
				       (struct stream_record){RECORD_SUMS, f->dir->number,
							      (uint32_t)n * sizeof(*sums), at, len},
				       sums);
}

static int put_chunks(const struct file *f, uint64_t at, uint64_t end, chunk_fn *put)
{
	struct data_sender *s = f->dir->sender;
	int err = 0;

	for (; !err && at < end; at += RECORD_CHUNK) {
		err = put(f, at, min(end - at, RECORD_CHUNK));
		s->in_progress -= min(s->in_progress, min(end - at, RECORD_CHUNK));
		sender_report_progress(s);
	}
	return err;
}

static int put_range(const struct file *f, uint64_t at, uint64_t end, chunk_fn *put)
{
	int err = 0;

	for (uint64_t from, to = 0; !err && at < end; at = to) {
		from = at;
		err = file_seek_next_data(f->fd, &from, &to, end, f->size);
		if (!err && from > at)
			err = wire_put_record(
				f->dir->sender,
				(struct stream_record){RECORD_HOLE, f->dir->number, 0, at, from - at}, NULL);
		err = err ?: put_chunks(f, from, to, put);
	}
	return err;
}

/*
 * What lies beyond the end of the target's copy is always sent, so appending needs no range. A report that is
 * collected after `size` was read must stay pending, so this takes the changes before it writes to the stream.
 */
static int put_changes(const struct file *f, struct tree_node *n, struct stream_record open, const char *path)
{
	struct data_sender *s = f->dir->sender;
	const uint64_t size = open.b, kept = min(n->size, size);
	struct pending_changes p;
	int err;

	s->in_progress = n->expected;
	p = tree_take_queued_node(&f->dir->tree, n);
	n->size = size;
	n->modified &= !p.all && kept;
	mappings_write_back(f->dir, n, f->fd, p.all || s->in_progress > WRITE_BACK_BYTES);
	err = wire_put_record(s, open, path);
	for (size_t i = 0; !err && i < p.len / sizeof(struct byte_range); i++) {
		const struct byte_range *r = (struct byte_range *)p.list + i;

		err = put_range(f, r->from, min(r->to, kept), put_data);
	}
	free(p.list);
	if (!err && p.all)
		err = put_range(f, 0, kept, put_sums);
	err = err ?: put_range(f, kept, size, put_data);
	s->in_progress = 0;
	return err;
}

static int put_attributes(struct sent_directory *d, int fd, const struct stat *st)
{
	char *payload = wire_reserve_space(d->sender);
	const ssize_t len = payload ? attributes_read(fd, st, payload) : -ECONNRESET;

	if (len > 0)
		wire_append_bytes(d->sender, (struct stream_record){.type = RECORD_ATTRS,
								    .dir = d->number,
								    .len = (uint32_t)len});
	return len < 0 ? (int)len : 0;
}

/* Returns -ESTALE if the node has to wait for a later pass. */
static int put_node(struct sent_directory *d, struct tree_node *n)
{
	char path[PATH_MAX];
	struct stat st;
	_close_ int found = sender_open_node(d, n, path, &st);
	_close_ int fd = found >= 0 && n->type == S_IFREG ? file_reopen(found, O_RDONLY) : take_fd(found);
	const struct file f = {d, fd, fd < 0 ? 0 : (uint64_t)st.st_size};
	struct stream_record open = {.type = RECORD_OPEN, .dir = d->number, .a = n->by_handle.key};
	int err;

	if (fd == -ESTALE || fd == -EAGAIN) /* -EAGAIN: the file has a lease */
		return -ESTALE;
	if (fd < 0)
		return sender_record_failure(d, path, fd);
	if (n->type == S_IFREG) {
		n->stored = min(f.size, (uint64_t)st.st_blocks * S_BLKSIZE);
		changes_check_size(d, n, f.size);
		mappings_begin_tracking(d, n, fd);
	}
	if (n->type != S_IFREG || n->pending.all || !n->size || !st.st_size)
		changes_record_node_state(d, n, &st);
	open.len = (uint32_t)strlen(path) + 1;
	open.b = (uint64_t)st.st_size;
	err = n->type == S_IFREG ? put_changes(&f, n, open, path) : wire_put_record(d->sender, open, path);
	err = err ?: put_attributes(d, fd, &st);
	return err ? sender_record_failure(d, path, err == -ESTALE ? -EIO : err) : 0;
}

int sender_send_file_content(struct sent_directory *d)
{
	struct tree_node *n;

	d->tree.epoch++;
	while ((n = tree_next_node(&d->tree, QUEUE_CONTENT))) {
		const int err = put_node(d, n);

		if (err == -ESTALE)
			tree_queue_node(&d->tree, n, QUEUE_CONTENT);
		else if (err)
			return err;
	}
	return 0;
}
