// SPDX-License-Identifier: GPL-2.0
/*
 * Sends the changed ranges and the attributes of an inode. If the ranges are unknown, it sends checksums, and the
 * receiver asks for the blocks that differ. The application may write meanwhile, because each write leads to
 * another report or comparison. A one-way sender instead compares all that it reads with its own checksums.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/datadir/data_int.h"
#include "ckpt/datastream/attributes.h"
#include "ckpt/datastream/sender.h"
#include "userland/lib/util/cleanup.h"

struct file {
	struct data_sender_dir_state *dir;
	int fd;
	uint64_t size;
	struct sent_sums *sums; /* NULL unless the sender is one-way */
};

typedef int chunk_fn(const struct file *f, uint64_t at, size_t len);

static uint64_t min(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static int put_data(const struct file *f, uint64_t at, size_t len)
{
	char *payload = data_stream_reserve_payload_buffer(f->dir->sender);
	const ssize_t n = payload ? file_pread_full(f->fd, payload, len, at) : -ECONNRESET;

	if (n > 0)
		data_stream_finish_reserved_record(
			f->dir->sender,
			(struct data_stream_record_header){RECORD_DATA, f->dir->number, (uint32_t)n, at, 0});
	return n < 0 ? (int)n : 0;
}

static int put_sums(const struct file *f, uint64_t at, size_t len)
{
	struct data_stream_sender *s = f->dir->sender;
	struct data_block_checksum sums[CHUNK_BLOCKS];
	const int n = file_read_chunk_and_checksum_blocks(&s->summer, f->fd, at, len, sums);

	s->summed += len;
	return n < 0 ? n
		     : data_stream_write_record(
			       s,
			       (struct data_stream_record_header){RECORD_SUMS, f->dir->number,
								  (uint32_t)n * sizeof(*sums), at, len},
			       sums);
}

/* The content is read only once, so each stored checksum describes exactly what was sent. */
static int put_differences(const struct file *f, uint64_t at, size_t len)
{
	struct data_stream_sender *s = f->dir->sender;
	struct data_block_checksum sums[CHUNK_BLOCKS];
	const int n = file_read_chunk_and_checksum_blocks(&s->summer, f->fd, at, len, sums);
	int err = n < 0 ? n : 0;

	s->summed += len;
	for (size_t from = 0, i = 0; !err && i <= (size_t)n; i++) {
		const size_t to = min(i * DATA_BLOCK, len);
		const struct data_stream_record_header head = {RECORD_DATA, f->dir->number,
							       (uint32_t)(to - from), at + from, 0};

		if (i < (size_t)n && sent_sums_update(f->sums, at + to, sums[i]))
			continue;
		if (from < to)
			err = data_stream_write_record(s, head, (char *)s->summer.chunk + from);
		from = to + DATA_BLOCK;
	}
	return err;
}

static int put_chunks(const struct file *f, uint64_t at, uint64_t end, chunk_fn *put)
{
	struct data_stream_sender *s = f->dir->sender;
	int err = 0;

	for (; !err && at < end; at += RECORD_CHUNK) {
		err = put(f, at, min(end - at, RECORD_CHUNK));
		s->in_progress -= min(s->in_progress, min(end - at, RECORD_CHUNK));
		data_sender_poll_changes_and_report_progress(s);
	}
	return err;
}

static int put_range(const struct file *f, uint64_t at, uint64_t end, chunk_fn *put)
{
	int err = 0;

	for (uint64_t from, to = 0; !err && at < end; at = to) {
		from = at;
		err = file_find_next_data_range(f->fd, &from, &to, end, f->size);
		if (f->sums && from < to) { /* a checksum covers a whole block */
			from -= from % DATA_BLOCK;
			to = min(roundup(to, DATA_BLOCK), f->size);
		}
		if (f->sums)
			sent_sums_forget(f->sums, at, from);
		if (!err && from > at)
			err = data_stream_write_record(f->dir->sender,
						       (struct data_stream_record_header){
							       RECORD_HOLE, f->dir->number, 0, at, from - at},
						       nullptr);
		err = err ?: put_chunks(f, from, to, f->sums ? put_differences : put);
	}
	return err;
}

/*
 * What lies beyond the end of the target's copy is always sent, so appending needs no range. A report that is
 * collected after `size` was read must stay pending, so this takes the changes before it writes to the stream.
 */
static int put_changes(const struct file *f, struct file_tree_inode *n, struct data_stream_record_header open,
		       const char *path)
{
	struct data_stream_sender *s = f->dir->sender;
	const uint64_t size = open.b, kept = min(n->size, size);
	struct inode_pending_changes p;
	int err;

	s->in_progress = n->expected;
	p = file_tree_take_pending_changes(&f->dir->tree, n);
	sent_sums_forget(&n->sums, size, n->size);
	n->size = size;
	n->modified &= !p.all && kept;
	mapped_files_write_back_dirty_pages(f->dir, n, f->fd, p.all || s->in_progress > WRITE_BACK_BYTES);
	err = data_stream_write_record(s, open, path);
	for (size_t i = 0; !err && i < p.len / sizeof(struct byte_range); i++) {
		const struct byte_range *r = (struct byte_range *)p.list + i;

		mapped_files_note_still_dirty(s, n, r);
		err = put_range(f, r->from, min(r->to, kept), put_data);
	}
	free(p.list);
	if (!err && p.all)
		err = put_range(f, 0, kept, put_sums);
	err = err ?: put_range(f, kept, size, put_data);
	s->in_progress = 0;
	return err;
}

static int put_attributes(struct data_sender_dir_state *d, int fd, const struct stat *st)
{
	char *payload = data_stream_reserve_payload_buffer(d->sender);
	const ssize_t len = payload ? file_attrs_serialize(fd, st, payload) : -ECONNRESET;

	if (len > 0)
		data_stream_finish_reserved_record(
			d->sender, (struct data_stream_record_header){
					   .type = RECORD_ATTRS, .dir = d->number, .len = (uint32_t)len});
	return len < 0 ? (int)len : 0;
}

/* Returns -ESTALE if the node has to wait for a later pass. */
static int put_node(struct data_sender_dir_state *d, struct file_tree_inode *n)
{
	char path[PATH_MAX];
	struct stat st;
	_close_ int found = data_sender_open_source_inode(d, n, path, &st);
	_close_ int fd = found >= 0 && n->type == S_IFREG ? file_reopen_o_path_fd(found, O_RDONLY)
							  : take_fd(found);
	const struct file f = {d, fd, fd < 0 ? 0 : (uint64_t)st.st_size,
			       d->sender->source.one_way ? &n->sums : nullptr};
	struct data_stream_record_header open = {
		.type = RECORD_OPEN, .dir = d->number, .a = n->by_handle.key};
	int err;

	if (fd == -ESTALE || fd == -EAGAIN) /* -EAGAIN: the file has a lease */
		return -ESTALE;
	if (fd < 0)
		return data_sender_record_path_error(d, path, fd);
	if (n->type == S_IFREG) {
		n->stored = min(f.size, (uint64_t)st.st_blocks * S_BLKSIZE);
		file_changes_mark_changed_if_truncated(d, n, f.size);
		mapped_files_start_dirty_tracking(d, n, fd);
	}
	if (n->type != S_IFREG || n->pending.all || !n->size || !st.st_size)
		file_changes_record_inode_stat(d, n, &st);
	if (n->type == S_IFREG && d->untracked && d->sender->pass < DATA_PASS_FROZEN &&
	    n->age_s >= DATA_SLOW_WRITE_S)
		data_file_await_writes(fd_path(fd).text);
	open.len = (uint32_t)strlen(path) + 1;
	open.b = (uint64_t)st.st_size;
	err = n->type == S_IFREG ? put_changes(&f, n, open, path)
				 : data_stream_write_record(d->sender, open, path);
	err = err ?: put_attributes(d, fd, &st);
	return err ? data_sender_record_path_error(d, path, err == -ESTALE ? -EIO : err) : 0;
}

int data_sender_send_changed_content(struct data_sender_dir_state *d)
{
	struct file_tree_inode *n;

	d->tree.epoch++;
	while ((n = file_tree_dequeue_inode(&d->tree, QUEUE_CONTENT))) {
		const int err = put_node(d, n);

		if (err == -ESTALE)
			file_tree_enqueue_inode(&d->tree, n, QUEUE_CONTENT);
		else if (err)
			return err;
	}
	return 0;
}
