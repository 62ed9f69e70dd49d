// SPDX-License-Identifier: GPL-2.0
/*
 * Learns what has changed in the data directories. fanotify reports the names and inodes that any process changes,
 * and the tracer (lib/bpf/inspect/file_writes.h) adds the ranges of the application's writes. Everything that these
 * two cannot describe is compared:
 *
 *   a write by another process, or one without a known range   that file, once
 *   lost reports                                               the files with a new ctime, found by one walk
 *   io_uring, 32-bit code, or no tracking at all               the same, in each pass
 *
 * mappings.c adds the writes through shared mappings, and aio_writes.c delays the reports of Linux AIO.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/param.h>

#include "ckpt/datastream/sender.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/bpf/inspect/file_writes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"

#define SAME_TIME_S  1 /* file timestamps are coarse */
#define NAME_EVENTS  (FAN_CREATE | FAN_DELETE | FAN_MOVE)
#define WRITE_EVENTS (FAN_MODIFY | FAN_CLOSE_WRITE) /* a mapping causes only the latter */
#define FILE_EVENTS  (WRITE_EVENTS | FAN_ATTRIB)
#define ALL_EVENTS   (FILE_EVENTS | NAME_EVENTS | FAN_ONDIR)
#define READS_MAX    256 /* enough for a full queue; other programs can fill it faster than it is read */

/* ---- timestamps ---- */

static int64_t ctime_ns(const struct stat *st)
{
	return st->st_ctim.tv_sec * 1000000000LL + st->st_ctim.tv_nsec;
}

/* A mapping that began during this pass may be unknown, and its further writes leave the ctime unchanged. */
void file_changes_record_inode_stat(const struct data_sender_dir_state *d, struct file_tree_inode *n,
				    const struct stat *st)
{
	n->ctime_ns = ctime_ns(st);
	n->age_s = (uint8_t)MIN(MAX(d->sender->began_ns - n->ctime_ns, 0) / 1000000000, DATA_SLOW_WRITE_S);
	/* An AIO write that began at that time may still be in flight. */
	if (d->untracked && d->sender->source.settle_aio &&
	    n->ctime_ns > d->sender->aio_idle_ns - SAME_TIME_S * 1000000000LL)
		n->age_s = 0;
}

/* In memory, a write through a short-lived mapping leaves the ctime unchanged, and on ramfs truncate() does too. */
static bool keeps_ctime(const struct data_sender_dir_state *d)
{
	return d->fs_type != TMPFS_MAGIC && d->fs_type != RAMFS_MAGIC;
}

bool file_changes_is_comparison_needed(const struct data_sender_dir_state *d, const struct file_tree_inode *n,
				       const struct stat *st)
{
	const bool recent = n->age_s < (d->untracked && n->type == S_IFREG ? DATA_SLOW_WRITE_S : SAME_TIME_S);

	return recent || n->ctime_ns != ctime_ns(st) ||
	       (n->type == S_IFREG && (n->size != (uint64_t)st->st_size || (n->size && !keeps_ctime(d))));
}

/* ---- the tracer ---- */

static void suspect(struct data_sender_dir_state *d, struct file_tree_inode *n)
{
	if (n->type == S_IFREG)
		file_tree_mark_whole_inode_changed(&d->tree, n);
}

/* A file that has the size of a new truncate() may have been its object; see the map `lengths` of the tracer. */
static bool may_be_truncated(struct file_tree_inode *n, uint32_t truncation)
{
	const bool is_new = truncation && truncation != n->truncation;

	n->truncation = truncation ?: n->truncation;
	return is_new;
}

void file_changes_mark_changed_if_truncated(struct data_sender_dir_state *d, struct file_tree_inode *n,
					    uint64_t size)
{
	if (d->sender->tracer && n->modified)
		n->pending.all |= may_be_truncated(n, file_writes_truncation(d->sender->tracer, size));
}

void file_changes_record_write(struct data_stream_sender *s, const struct file_write *w)
{
	for_each_dir(d, s)
		index_for_each(l, &d->tree.by_inode, w->inode) {
			struct file_tree_inode *n = link_owner(l, struct file_tree_inode, by_inode);

			d->tree.changed += w->to == FILE_WRITE_END ? 0 : w->to - w->from;
			if (may_be_truncated(n, w->truncation) || w->kind != FILE_WRITE_RANGE)
				suspect(d, n);
			else
				file_tree_mark_byte_range_changed(&d->tree, n, w->from, w->to);
		}
}

static void on_write(void *sender, const struct file_write *w)
{
	if (w->submitter)
		aio_writes_track_pending_write(sender, w);
	else if (w->kind == FILE_WRITE_MAPPED_READ_ONLY)
		mapped_files_record_access_mode(sender, w->inode, MAPPING_READS);
	else if (w->kind == FILE_WRITE_MAPPED)
		mapped_files_record_access_mode(sender, w->inode, MAPPING_WRITES);
	else if (w->kind == FILE_WRITE_UNTRACKED)
		mapped_files_record_access_mode(sender, w->inode, MAPPING_UNTRACKED);
	else
		file_changes_record_write(sender, w);
}

void file_changes_queue_all_for_compare(struct data_stream_sender *s)
{
	for_each_dir(d, s)
		index_for_all(l, &d->tree.by_handle)
			suspect(d, link_owner(l, struct file_tree_inode, by_handle));
}

static void suspect_modified(struct data_sender_dir_state *d)
{
	index_for_all(l, &d->tree.by_handle) {
		if (link_owner(l, struct file_tree_inode, by_handle)->modified)
			suspect(d, link_owner(l, struct file_tree_inode, by_handle));
	}
}

static void on_doubts(struct data_stream_sender *s, unsigned int doubts)
{
	s->aio.incomplete |= doubts & 1U << FILE_DOUBT_SUBMITTED;
	if (doubts & 1U << FILE_DOUBT_UNPROTECTED)
		mapped_files_assume_all_writable(s);
	if (doubts & 1U << FILE_DOUBT_LOST)
		mapped_files_reset_dirty_tracking(s);
	for_each_dir(d, s) {
		d->untracked |= doubts & 1U << FILE_DOUBT_BLIND;
		d->missed |= doubts & 1U << FILE_DOUBT_LOST;
		if (doubts & (1U << FILE_DOUBT_LOST | 1U << FILE_DOUBT_UNNAMED))
			suspect_modified(d);
	}
}

/* ---- fanotify ---- */

static void on_inode_event(struct data_sender_dir_state *d, struct file_tree_inode *n,
			   const struct fanotify_event_metadata *e)
{
	file_tree_enqueue_inode(&d->tree, n, QUEUE_CONTENT);
	n->modified |= e->mask & FAN_MODIFY;
	if (e->mask & WRITE_EVENTS && !file_writes_traces(d->sender->tracer, e->pid))
		suspect(d, n);
}

/* An event about a file names both the file and its directory. An event about a directory has the name ".". */
static void on_record(struct data_sender_dir_state *d, const struct fanotify_event_metadata *e,
		      const struct fanotify_event_info_fid *record)
{
	const struct file_handle *handle = (const void *)record->handle;
	const uint64_t key = fnv1a_bytes(FNV1A_START, handle->f_handle, handle->handle_bytes);
	const char *name = record->hdr.info_type == FAN_EVENT_INFO_TYPE_DFID_NAME
				   ? (const char *)handle->f_handle + handle->handle_bytes
				   : ".";

	index_for_each(l, &d->tree.by_handle, key) {
		struct file_tree_inode *n = link_owner(l, struct file_tree_inode, by_handle);

		if (strcmp(name, ".") == 0)
			on_inode_event(d, n, e);
		else if (e->mask & NAME_EVENTS && n->type == S_IFDIR)
			file_tree_mark_dentry_changed(&d->tree, n, name);
	}
}

/* Events are aligned to only four bytes. */
static size_t on_event(struct data_sender_dir_state *d, const char *event)
{
	const struct fanotify_event_info_fid *record;
	struct fanotify_event_metadata e;

	memcpy(&e, event, sizeof(e));
	d->missed |= e.mask & FAN_Q_OVERFLOW;
	for (size_t at = e.metadata_len; at < e.event_len; at += record->hdr.len) {
		record = (const void *)(event + at);
		on_record(d, &e, record);
	}
	return e.event_len;
}

static void read_events(struct data_sender_dir_state *d)
{
	static char events[1 << 16] __attribute__((aligned(8)));

	for (int i = 0; i < READS_MAX; i++) {
		const ssize_t n = read(d->notify, events, sizeof(events));

		for (ssize_t at = 0; at < n;)
			at += (ssize_t)on_event(d, events + at);
		d->missed |= n < 0 && errno != EAGAIN;
		if (n < (ssize_t)sizeof(events) / 2)
			return;
	}
	d->missed = true;
}

/* A doubt is raised after the events that it refers to, so those are read before it is applied. */
void file_changes_collect_events(struct data_stream_sender *s)
{
	const unsigned int doubts = s->tracer ? file_writes_read(s->tracer) : 0;

	for_each_dir(d, s) {
		if (d->notify >= 0)
			read_events(d);
	}
	on_doubts(s, doubts);
	aio_writes_record_completed_as_changes(s, AIO_LOOK);
}

/* A mark on the directory alone would miss a write through a hard link elsewhere. */
void file_changes_watch_inode(struct data_sender_dir_state *d, int fd, mode_t type)
{
	if (d->marks_inodes && !d->untracked &&
	    fanotify_mark(d->notify, FAN_MARK_ADD, type == S_IFDIR ? ALL_EVENTS : FILE_EVENTS, AT_FDCWD,
			  fd_path(fd).text) < 0)
		d->untracked = true;
}

/*
 * The file system must be local, and stat() must report the kernel's inode numbers. A program changes the
 * writable layer of an image through other inodes. Pages in memory are never written back, and those of an overlay
 * belong to another inode.
 */
enum data_tracking data_dir_get_change_tracking_method(const char *dir, long fs_type)
{
	if (image_is_layer(dir))
		return DATA_TRACKS_NOTHING;
	switch (fs_type) {
	case EXT4_SUPER_MAGIC:
	case XFS_SUPER_MAGIC:
	case BTRFS_SUPER_MAGIC:
		return DATA_TRACKS_MAPPINGS;
	case TMPFS_MAGIC:
	case OVERLAYFS_SUPER_MAGIC:
		return DATA_TRACKS_CALLS;
	default:
		return DATA_TRACKS_NOTHING;
	}
}

static bool is_trackable(const struct data_sender_dir_state *d)
{
	return d->device && data_dir_get_change_tracking_method(d->name, d->fs_type) != DATA_TRACKS_NOTHING;
}

/* Overlays and Btrfs subvolumes accept no mark on the whole file system. */
static void watch_dir(struct data_sender_dir_state *d)
{
	if (d->sender->tracer && is_trackable(d))
		d->notify = fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK | FAN_UNLIMITED_MARKS | FAN_REPORT_FID |
						  FAN_REPORT_DFID_NAME,
					  O_RDONLY);
	d->untracked = d->notify < 0;
	d->marks_inodes = !d->untracked && fanotify_mark(d->notify, FAN_MARK_ADD | FAN_MARK_FILESYSTEM,
							 ALL_EVENTS, AT_FDCWD, fd_path(d->fd).text) < 0;
	file_changes_watch_inode(d, d->fd, S_IFDIR);
	if (d->untracked) { /* the kernel may have no file handles for it either */
		close_fd(&d->notify);
		d->notify = -1;
	}
}

void file_changes_begin_tracking(struct data_stream_sender *s)
{
	bool any = false;

	for_each_dir(d, s)
		any |= is_trackable(d);
	if (any && s->source.cgroup)
		s->tracer = file_writes_open(s->source.cgroup, on_write, s);
	for_each_dir(d, s)
		watch_dir(d);
	s->aio.incomplete = s->tracer; /* the requests in flight are older than the tracer */
	mapped_files_find_unreported_mappings(s, true);
}

void file_changes_end_tracking(struct data_stream_sender *s)
{
	for_each_dir(d, s)
		close_fd(&d->notify);
	file_writes_close(s->tracer);
	mapped_files_free_index(s);
	aio_writes_free(s);
}
