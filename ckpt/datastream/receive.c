// SPDX-License-Identifier: GPL-2.0
/*
 * Applies the records to the staging copies. Only root can reach these, but they contain the application's
 * symlinks and devices, so no path is resolved through a symlink and only regular files are opened.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/datastream/attributes.h"
#include "ckpt/datastream/file.h"
#include "ckpt/datastream/stream.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/write_all.h"

struct data_receiver {
	const struct data_receiver_target_dir *targets;
	unsigned int n;
	void (*complete)(void);
	int stream;
	bool written;	  /* since the last flush to disk */
	bool unsupported; /* see file_attrs_apply_serialized() */
	const char *difference;
	/* The file of the last RECORD_OPEN. */
	int file;
	uint64_t tag, size;
	/* The current record. */
	struct data_stream_record_header record;
	char path[PATH_MAX]; /* the last path, for messages */
	char payload[RECORD_PAYLOAD_MAX + 1];
	char buffer[1 << 16];
	struct block_checksum_context summer;
};

static int reply(int stream, struct data_stream_record_header head, const void *payload)
{
	char message[sizeof(head) + CKPT_ERROR_MAX];

	memcpy(message, &head, sizeof(head));
	if (head.len)
		memcpy(message + sizeof(head), payload, head.len);
	return send_all(stream, message, sizeof(head) + head.len, 0);
}

/* ---- paths ---- */

/* Returns the string that follows `first` in the payload, or "". */
static const char *second_string(const struct data_receiver *r, const char *first)
{
	const char *next = first + strlen(first) + 1;

	return next < r->payload + r->record.len ? next : "";
}

/* Returns the directory that `*path` starts at, and advances *path past that component. */
static int top_of(struct data_receiver *r, const char **path)
{
	const struct data_receiver_target_dir *t = &r->targets[r->record.dir];
	const char *p = *path;

	if ((*p != *RECORD_COPY && *p != *RECORD_SPARE) || (p[1] && p[1] != '/') || strlen(p) >= PATH_MAX)
		return -EBADMSG;
	strcpy(r->path, p + 1);
	*path = p + (p[1] ? 2 : 1);
	return *p == *RECORD_COPY ? t->copy : t->spare;
}

static int open_path(struct data_receiver *r, const char *path)
{
	const int top = top_of(r, &path);

	return top < 0 ? top : file_open_beneath_dir(top, path, O_PATH);
}

/* Opens the directory that contains `path`, and points *name to the last component. */
static int open_parent(struct data_receiver *r, const char *path, const char **name)
{
	const int top = top_of(r, &path);
	const char *slash = strrchr(path, '/');
	char above[PATH_MAX];

	*name = slash ? slash + 1 : path;
	if (top < 0 || !**name || !strcmp(*name, ".") || !strcmp(*name, ".."))
		return -EBADMSG;
	snprintf(above, sizeof(above), "%.*s", (int)(*name - path), path);
	return file_open_beneath_dir(top, above, O_PATH | O_DIRECTORY);
}

/* ---- names ---- */

/*
 * Fills a new file from the old copy, which must stay intact in case the migration fails. The sender then compares
 * all of the file, so an error here only makes it send more.
 */
static void fill_from_old(int old, const char *path, int to, uint64_t size)
{
	_close_ int found = file_open_beneath_dir(old, path, O_PATH);
	struct stat st;
	_close_ int from = found >= 0 && fstat(found, &st) == 0 && S_ISREG(st.st_mode)
				   ? file_reopen_o_path_fd(found, O_RDONLY)
				   : -1;
	uint64_t at = 0, end;

	while (from >= 0 && at < size && file_find_next_data_range(from, &at, &end, size, size) == 0) {
		off_t in = (off_t)at, out = in;

		/* XFS and Btrfs share the blocks instead of copying them. */
		while ((uint64_t)in < end)
			if (copy_file_range(from, &in, to, &out, end - (uint64_t)in, 0) <= 0)
				return;
		at = end;
	}
}

static int make_regular(struct data_receiver *r, int dir, const char *name)
{
	_close_ int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	const int old = r->targets[r->record.dir].old;

	if (fd >= 0 && old >= 0 && r->record.b)
		fill_from_old(old, r->path + 1, fd, r->record.b);
	return fd;
}

static int on_make(struct data_receiver *r)
{
	const char *name;
	_close_ int dir = open_parent(r, r->payload, &name);
	int result;

	if (dir < 0)
		return dir;
	switch (r->record.a) {
	case S_IFREG:
		result = make_regular(r, dir, name);
		break;
	case S_IFDIR:
		result = mkdirat(dir, name, 0700);
		break;
	case S_IFLNK:
		result = symlinkat(second_string(r, r->payload), dir, name);
		break;
	case S_IFIFO:
	case S_IFCHR:
	case S_IFBLK:
		result = mknodat(dir, name, (mode_t)r->record.a | 0600, r->record.b);
		break;
	default:
		return -EBADMSG;
	}
	return result < 0 ? -errno : 0;
}

/* A link's existing PATH can lie in another data directory. */
static int open_old_parent(struct data_receiver *r, const char **name)
{
	const uint16_t own = r->record.dir;
	int fd;

	if (r->record.a > (r->record.type == RECORD_LINK ? r->n : 0))
		return -EBADMSG;
	r->record.dir = r->record.a ? (uint16_t)(r->record.a - 1) : own;
	fd = open_parent(r, r->payload, name);
	r->record.dir = own;
	return fd;
}

static int on_link_or_rename(struct data_receiver *r)
{
	const char *old = nullptr, *new;
	_close_ int from = open_old_parent(r, &old);
	_close_ int to = open_parent(r, second_string(r, r->payload), &new);

	if (from < 0 || to < 0)
		return from < 0 ? from : to;
	if (r->record.type == RECORD_LINK)
		return linkat(from, old, to, new, 0) < 0 ? -errno : 0;
	return renameat(from, old, to, new) < 0 ? -errno : 0;
}

static int on_remove(struct data_receiver *r)
{
	const char *name;
	_close_ int dir = open_parent(r, r->payload, &name);

	if (dir < 0)
		return dir;
	close_fd(&r->file); /* or its space would not be freed */
	r->file = -1;
	return unlinkat(dir, name, 0) == 0 || (errno == EISDIR && unlinkat(dir, name, AT_REMOVEDIR) == 0)
		       ? 0
		       : -errno;
}

/* ---- content ---- */

static int on_open(struct data_receiver *r)
{
	_close_ int fd = open_path(r, r->payload);
	struct stat st;

	close_fd(&r->file);
	r->file = -1;
	if (fd < 0 || fstat(fd, &st) < 0)
		return fd < 0 ? fd : -errno;
	if (r->record.b > INT64_MAX)
		return -EBADMSG;
	r->tag = r->record.a;
	r->size = S_ISREG(st.st_mode) ? r->record.b : 0;
	r->file = S_ISREG(st.st_mode) ? file_reopen_o_path_fd(fd, O_RDWR) : take_fd(fd);
	if (r->file < 0)
		return r->file;
	/* Even a truncation to the same size frees the space that is reserved beyond it. */
	return S_ISREG(st.st_mode) && (uint64_t)st.st_size != r->size &&
			       ftruncate(r->file, (off_t)r->size) < 0
		       ? -errno
		       : 0;
}

static bool is_within_file(const struct data_receiver *r, uint64_t len)
{
	return r->file >= 0 && len && len <= r->size && r->record.a <= r->size - len;
}

static int write_at(int fd, const void *data, size_t len, uint64_t at)
{
	return lseek(fd, (off_t)at, SEEK_SET) < 0 ? -errno : write_all(fd, data, len);
}

static int on_data(struct data_receiver *r)
{
	const struct data_stream_record_header *h = &r->record;
	const int err = is_within_file(r, h->len) ? write_at(r->file, r->payload, h->len, h->a) : -EBADMSG;

	if (!err && h->len == RECORD_CHUNK) /* keep the disk busy while the rest arrives */
		sync_file_range(r->file, (off_t)h->a, h->len, SYNC_FILE_RANGE_WRITE);
	return err;
}

static int write_zeros(struct data_receiver *r, uint64_t at, uint64_t end)
{
	int err = 0;

	memset(r->payload, 0, RECORD_CHUNK);
	for (; !err && at < end; at += RECORD_CHUNK)
		err = write_at(r->file, r->payload, end - at < RECORD_CHUNK ? end - at : RECORD_CHUNK, at);
	return err;
}

/* Leaves alone what is a hole already, because it may be preallocated. */
static int on_hole(struct data_receiver *r)
{
	const uint64_t end = r->record.a + r->record.b;
	int err = is_within_file(r, r->record.b) ? 0 : -EBADMSG;

	for (uint64_t at = r->record.a, to = 0; !err && at < end; at = to) {
		err = file_find_next_data_range(r->file, &at, &to, end, r->size);
		if (!err && at < to &&
		    fallocate(r->file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)at,
			      (off_t)(to - at)) < 0)
			err = write_zeros(r, at, to);
	}
	return err;
}

static int need(struct data_receiver *r, uint64_t from, uint64_t to)
{
	const struct data_stream_record_header *h = &r->record;

	to = to < h->b ? to : h->b;
	return reply(r->stream,
		     (struct data_stream_record_header){RECORD_NEED, h->dir, sizeof(r->tag), h->a + from,
							to - from},
		     &r->tag);
}

static int on_sums(struct data_receiver *r)
{
	const struct data_stream_record_header *h = &r->record;
	struct data_block_checksum own[CHUNK_BLOCKS];
	int n, err = 0;

	if (!is_within_file(r, h->b) || h->b > RECORD_CHUNK)
		return -EBADMSG;
	n = file_read_chunk_and_checksum_blocks(&r->summer, r->file, h->a, h->b, own);
	if (n < 0 || h->len != (size_t)n * sizeof(*own))
		return n < 0 ? n : -EBADMSG;
	for (size_t first = 0, i = 0; !err && i <= (size_t)n; i++) {
		if (i < (size_t)n && memcmp(&own[i], r->payload + i * sizeof(*own), sizeof(*own)) != 0)
			continue;
		if (first < i)
			err = need(r, first * DATA_BLOCK, i * DATA_BLOCK);
		first = i + 1;
	}
	return err;
}

static int on_attrs(struct data_receiver *r)
{
	return r->file < 0 ? -EBADMSG
			   : file_attrs_apply_serialized(r->file, r->payload, r->record.len, &r->unsupported);
}

/* ---- checking mode ---- */

static const char *difference(const struct file_verification_digest *a,
			      const struct file_verification_digest *b, bool unsupported)
{
	if (a->uid != b->uid || a->gid != b->gid)
		return "owner";
	if (a->mode != b->mode)
		return "mode";
	if (a->size != b->size)
		return S_ISDIR(a->mode) ? "number of entries" : "size";
	if (memcmp(&a->content, &b->content, sizeof(a->content)) != 0)
		return "content";
	if (a->attributes != b->attributes && !unsupported)
		return "extended attributes";
	return a->mtime_s != b->mtime_s ? "modification time" : nullptr;
}

static int on_verify(struct data_receiver *r)
{
	struct file_verification_digest theirs, own;
	_close_ int fd = r->record.len > sizeof(theirs) ? open_path(r, r->payload + sizeof(theirs))
							: -EBADMSG;
	int err = fd < 0 ? fd : file_compute_digest(&r->summer, fd, &own, nullptr, nullptr);

	memcpy(&theirs, r->payload, sizeof(theirs));
	r->difference = err == -ENOENT ? "existence"
			: err	       ? nullptr
				       : difference(&theirs, &own, r->unsupported);
	return r->difference ? -EILSEQ : err;
}

/* ---- the stream ---- */

static int reply_done(struct data_receiver *r)
{
	return reply(r->stream,
		     (struct data_stream_record_header){.type = RECORD_DONE, .a = RECORD_LINKS_ACROSS},
		     nullptr);
}

static int on_hello(struct data_receiver *r)
{
	int err = 0;

	if (r->record.a != r->n || r->record.len != sizeof(r->summer.key))
		return -EBADMSG;
	memcpy(r->summer.key, r->payload, sizeof(r->summer.key));
	for (uint16_t i = 0; !err && i < r->n; i++)
		if (r->targets[i].old >= 0)
			err = reply(r->stream,
				    (struct data_stream_record_header){.type = RECORD_OLD, .dir = i},
				    nullptr);
	return err ?: reply_done(r);
}

/* What is flushed before the freeze does not have to be flushed in it. */
static int on_commit(struct data_receiver *r)
{
	*r->path = '\0';
	for (uint16_t i = 0; r->record.a && r->written && i < r->n; i++) {
		r->record.dir = i;
		if (syncfs(r->targets[i].copy) < 0)
			return -errno;
	}
	r->written &= !r->record.a;
	return reply_done(r);
}

static int on_end(struct data_receiver *r)
{
	close_fd(&r->file); /* a file that is open for writing cannot be executed */
	r->file = -1;
	r->complete();
	return reply_done(r);
}

static int apply(struct data_receiver *r)
{
	static int (*const handlers[])(struct data_receiver *r) = {
		[RECORD_HELLO] = on_hello,
		[RECORD_MAKE] = on_make,
		[RECORD_LINK] = on_link_or_rename,
		[RECORD_RENAME] = on_link_or_rename,
		[RECORD_REMOVE] = on_remove,
		[RECORD_OPEN] = on_open,
		[RECORD_DATA] = on_data,
		[RECORD_HOLE] = on_hole,
		[RECORD_SUMS] = on_sums,
		[RECORD_ATTRS] = on_attrs,
		[RECORD_VERIFY] = on_verify,
		[RECORD_COMMIT] = on_commit,
		[RECORD_END] = on_end,
	};
	const unsigned int type = r->record.type;

	r->written |= type == RECORD_ATTRS;
	return type < ARRAY_SIZE(handlers) && handlers[type] ? handlers[type](r) : -EBADMSG;
}

static int read_record(struct data_receiver *r, FILE *in)
{
	struct data_stream_record_header h;

	if (fread(&h, sizeof(h), 1, in) != 1)
		return -ECONNRESET;
	if (h.len > RECORD_PAYLOAD_MAX || h.dir >= r->n)
		return -EBADMSG;
	r->record = h;
	r->payload[h.len] = '\0';
	return fread(r->payload, 1, h.len, in) == h.len ? 0 : -ECONNRESET;
}

static void describe(const struct data_receiver *r, int err, char error[CKPT_ERROR_MAX])
{
	const char *dir = r->targets[r->record.dir].name;

	if (r->difference)
		snprintf(error, CKPT_ERROR_MAX,
			 "verification failed: the copies of %.300s%.500s differ in their %s", dir, r->path,
			 r->difference);
	else if (err == -EBADMSG || err == -ECONNRESET)
		snprintf(error, CKPT_ERROR_MAX, "the stream of %.300s is %s", dir,
			 err == -EBADMSG ? "malformed" : "incomplete");
	else
		snprintf(error, CKPT_ERROR_MAX, "cannot write the target node's copy of %.300s%.500s: %s%s",
			 dir, r->path, strerror(-err),
			 err == -ENOSPC || err == -EDQUOT ? "; free some space on the target node" : "");
}

/* Closing a stream with unread data would discard the message. */
void data_stream_refuse_with_error(int stream, const char *error)
{
	char unread[4096];

	reply(stream,
	      (struct data_stream_record_header){.type = RECORD_ERROR, .len = (uint32_t)strlen(error)},
	      error);
	while (read(stream, unread, sizeof(unread)) > 0)
		;
}

int data_stream_receive_directories(const struct data_receiver_target_dir *targets, unsigned int n,
				    int stream, void (*complete)(void), char error[CKPT_ERROR_MAX])
{
	_free_ struct data_receiver *r = must(calloc(1, sizeof(*r)));
	_fclose_ FILE *in = must(fdopen(stream, "r"));
	int err;

	r->targets = targets;
	r->n = n;
	r->complete = complete;
	r->stream = stream;
	r->file = -1;
	setvbuf(in, r->buffer, _IOFBF, sizeof(r->buffer));
	do
		err = read_record(r, in) ?: apply(r);
	while (!err && r->record.type != RECORD_END);
	close_fd(&r->file);
	if (err) {
		describe(r, err, error);
		data_stream_refuse_with_error(stream, error);
	}
	return err;
}
