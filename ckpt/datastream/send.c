// SPDX-License-Identifier: GPL-2.0
/* The sender's passes. A pass sends first the changed names and then the changed content. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/vfs.h>

#include "ckpt/datastream/sender.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/safe_path.h"

#define REPORT_MS   250
#define LAST_SWEEPS 6 /* a frozen directory needs two: one to compare, and one to send the differences */

int data_sender_record_path_error(struct data_sender_dir_state *d, const char *path, int err)
{
	struct data_stream_sender *s = d->sender;

	if (!*s->error)
		snprintf(s->error, sizeof(s->error), "cannot read %.300s%.500s: %s", d->name, path + 1,
			 strerror(-err));
	return err;
}

static int result(const struct data_stream_sender *s, int err, char error[CKPT_ERROR_MAX])
{
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "%s", *s->error ? s->error : strerror(-err));
	return err;
}

struct data_transfer_stats data_sender_get_transfer_stats(const struct data_stream_sender *s)
{
	struct data_transfer_stats stats = {.sent = s->sent,
					    .left = s->in_progress + s->aio.in_flight.bytes,
					    .summed = s->summed,
					    .examined = s->examined,
					    .compared = s->compared};

	for_each_dir(d, s) {
		stats.left += d->tree.expected;
		stats.changed += d->tree.changed;
		stats.walked += d->untracked ? d->tree.names.n : 0;
	}
	return stats;
}

void data_sender_collect_file_changes(struct data_stream_sender *s)
{
	file_changes_collect_events(s);
	s->collected_ms = monotonic_ms();
}

static bool has_untracked(const struct data_stream_sender *s)
{
	for_each_dir(d, s)
		if (d->untracked || d->missed)
			return true;
	return false;
}

void data_sender_wait_for_aio_writes(struct data_stream_sender *s, enum aio_patience patience)
{
	const int64_t now_ns = clock_read_ns(CLOCK_REALTIME);
	_free_ pid_t *pids = nullptr;

	data_sender_collect_file_changes(s);
	aio_writes_record_completed_as_changes(s, patience);
	if (has_untracked(s) && s->source.settle_aio &&
	    s->source.settle_aio(pids = s->source.pids(), patience))
		s->aio_idle_ns = now_ns;
}

/* In the freeze, only other programs can cause further reports, and a pass that followed them might never end. */
void data_sender_poll_changes_and_report_progress(struct data_stream_sender *s)
{
	const int64_t now = monotonic_ms();

	if (s->pass < DATA_PASS_FROZEN && now - s->collected_ms >= DATA_COLLECT_MS)
		data_sender_collect_file_changes(s);
	if (now - s->reported_ms >= REPORT_MS) {
		const struct data_transfer_stats stats = data_sender_get_transfer_stats(s);

		s->reported_ms = now;
		s->source.progress(&stats);
	}
}

/* ---- planning a pass ---- */

/* Reading the directory would put events into the application's fanotify group, which blocks the dump. */
static void postpone_if_watched(struct data_stream_sender *s)
{
	_free_ pid_t *pids = s->source.pids();

	for_each_dir(d, s)
		d->postponed = (d->postponed && !s->source.one_way) ||
			       data_watch_find(pids, d->name) != DATA_UNWATCHED;
}

static bool takes_part(const struct data_sender_dir_state *d)
{
	switch (d->sender->pass) {
	case DATA_PASS_ROUND:
		return !d->postponed;
	case DATA_PASS_FOLLOW:
	case DATA_PASS_FROZEN:
		return !d->postponed && !d->untracked;
	default:
		return true;
	}
}

static void begin_walk(struct data_sender_dir_state *d)
{
	mapped_files_find_unreported_mappings(d->sender, false);
	d->walking = true;
	d->missed = false;
	index_for_all(l, &d->tree.by_handle) {
		if (link_owner(l, struct file_tree_inode, by_handle)->type == S_IFDIR)
			file_tree_mark_whole_inode_changed(&d->tree,
							   link_owner(l, struct file_tree_inode, by_handle));
	}
}

static int check_not_replaced(struct data_sender_dir_state *d)
{
	_close_ int fd = safe_path_open(d->name, false);
	struct stat now, then;

	if (fd >= 0 && fstat(fd, &now) == 0 && fstat(d->fd, &then) == 0 && now.st_dev == then.st_dev &&
	    now.st_ino == then.st_ino)
		return 0;
	snprintf(d->sender->error, CKPT_ERROR_MAX, "%.900s was renamed or replaced during the migration",
		 d->name);
	return -ESTALE;
}

static int plan(struct data_sender_dir_state *d)
{
	const enum data_pass pass = d->sender->pass;

	d->walking = false;
	if (d->untracked || d->missed)
		begin_walk(d);
	/* DATA_PASS_FROZEN has already compared the mapped files of a tracked directory. */
	if (pass == DATA_PASS_LAST ? d->walking || d->postponed : pass != DATA_PASS_FOLLOW)
		mapped_files_queue_untracked_for_compare(d);
	return check_not_replaced(d);
}

/* ---- running a pass ---- */

static uint64_t suspected_bytes(const struct data_sender_dir_state *d)
{
	const struct file_tree_inode *n;
	uint64_t bytes = 0;

	TAILQ_FOREACH(n, &d->tree.queue[QUEUE_CONTENT], queue[QUEUE_CONTENT]) {
		bytes += n->pending.all && n->ctime_ns ? n->stored : 0;
	}
	return bytes;
}

static int commit(struct data_stream_sender *s, bool durably)
{
	if (s->source.one_way && !durably)
		return data_stream_flush(s);
	return data_stream_send_and_await_ack(
		s, (struct data_stream_record_header){.type = RECORD_COMMIT, .a = durably}, nullptr);
}

/* Sends what is queued. Afterwards the blocks that the receiver has asked for are queued. */
static int sweep(struct data_stream_sender *s, uint64_t *compared)
{
	int err = 0;

	s->needed = false;
	for_each_dir(d, s) {
		if (err || !takes_part(d))
			continue;
		err = data_sender_send_changed_dir_entries(d);
		/* A directory that was renamed during the walk is still unread. */
		d->missed |= d->walking && !TAILQ_EMPTY(&d->tree.queue[QUEUE_NAMES]);
		d->walking = false;
		*compared += suspected_bytes(d);
		err = err ?: data_sender_send_changed_content(d);
	}
	return err ?: s->unconfirmed ? commit(s, false) : 0;
}

static struct data_sender_dir_state *find_unfinished(struct data_stream_sender *s)
{
	for_each_dir(d, s) {
		if (!TAILQ_EMPTY(&d->tree.queue[QUEUE_NAMES]) || !TAILQ_EMPTY(&d->tree.queue[QUEUE_CONTENT]))
			return d;
	}
	return nullptr;
}

/* Work remains if another program has renamed something in the freeze. */
static int finish_queues(struct data_stream_sender *s)
{
	uint64_t compared = 0;
	struct data_sender_dir_state *d;
	int err = 0;

	for (int i = 0; !err && (d = find_unfinished(s)); i++) {
		if (i == LAST_SWEEPS) {
			snprintf(s->error, sizeof(s->error),
				 "%.900s keeps changing while the application is frozen", d->name);
			return -EBUSY;
		}
		if (i)
			begin_walk(d);
		err = sweep(s, &compared);
		if (!err && s->needed)
			err = sweep(s, &compared);
	}
	return err;
}

static int run_pass(struct data_stream_sender *s)
{
	uint64_t compared = 0, again = 0, mapped = 0;
	int err = 0;

	if (s->pass == DATA_PASS_ROUND) {
		postpone_if_watched(s);
		mapped_files_prune(s);
		mapped_files_find_unreported_mappings(s, has_untracked(s));
	}
	data_sender_collect_file_changes(s);
	for_each_dir(d, s)
		err = err ?: takes_part(d) ? plan(d) : 0;
	err = err ?: sweep(s, &compared);
	if (!err && s->needed)
		err = sweep(s, &again);
	if (s->pass == DATA_PASS_LAST)
		return err ?: finish_queues(s);
	if (err || s->pass != DATA_PASS_ROUND)
		return err;
	err = commit(s, !s->source.one_way);
	data_sender_collect_file_changes(s);
	for_each_dir(d, s) /* the tracking of mapped files may have ended during this pass */
		mapped += mapped_files_count_untracked_bytes(d);
	s->compared = compared > mapped ? compared : mapped;
	return err;
}

int data_sender_run_sync_pass(struct data_stream_sender *s, enum data_pass pass, char error[CKPT_ERROR_MAX])
{
	s->pass = pass;
	s->began_ns = clock_read_ns(CLOCK_REALTIME);
	s->reported_ms = monotonic_ms();
	return result(s, run_pass(s), error);
}

int data_sender_finish_transfer(struct data_stream_sender *s, bool verify, char error[CKPT_ERROR_MAX])
{
	int err = 0;

	for_each_dir(d, s)
		err = err ?: verify && !d->is_partial ? data_sender_send_verification_digests(d) : 0;
	return result(s,
		      err
			      ?: data_stream_send_and_await_ack(
					 s, (struct data_stream_record_header){.type = RECORD_END}, nullptr),
		      error);
}

/* ---- the rounds of a one-way sender ---- */

/* An abort can thaw the application while the digests are computed, so only the next round sends them. */
static int hold_digests(struct data_stream_sender *s)
{
	int err = 0;

	s->holds = true;
	for_each_dir(d, s)
		err = err ?: data_sender_send_verification_digests(d);
	data_stream_flush(s);
	s->holds = false;
	return err ? -EBUSY : 0;
}

static void leave_freeze(struct data_stream_sender *s)
{
	s->pass = DATA_PASS_ROUND;
	*s->error = '\0';
	mapped_files_queue_still_dirty(s);
}

int data_sender_finish_round(struct data_stream_sender *s, bool verify, char error[CKPT_ERROR_MAX])
{
	int err = data_sender_run_sync_pass(s, DATA_PASS_LAST, error);

	err = err ?: result(s, commit(s, true) ?: verify ? hold_digests(s) : 0, error);
	leave_freeze(s);
	return err;
}

void data_sender_abort_round(struct data_stream_sender *s)
{
	s->held_len = 0;
	s->aio.incomplete |= s->aio.submitter !=
			     nullptr; /* the freeze has taken all AIO writes for complete */
	leave_freeze(s);
}

/* ---- lifetime ---- */

static int open_dir(struct data_sender_dir_state *d)
{
	struct statfs fs;
	struct statx sx;

	d->fd = safe_path_open(d->name, false);
	if (d->fd < 0 || fstatfs(d->fd, &fs) < 0 || statx(d->fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &sx) < 0)
		return data_sender_record_path_error(d, RECORD_COPY, d->fd < 0 ? d->fd : -errno);
	d->fs_type = fs.f_type;
	d->device = procfs_mount_device(0, sx.stx_mnt_id);
	return 0;
}

static int make_tree(struct data_sender_dir_state *d)
{
	struct file_identity id;
	struct stat st;
	const int err = data_sender_read_file_identity(d, d->fd, &id, &st);

	if (err)
		return data_sender_record_path_error(d, RECORD_COPY, err);
	file_tree_init(&d->tree, &id);
	return 0;
}

static int begin(struct data_stream_sender *s)
{
	int err = 0;

	for_each_dir(d, s)
		err = err ?: open_dir(d);
	if (err)
		return err;
	file_changes_begin_tracking(s);
	for_each_dir(d, s)
		err = err ?: make_tree(d);
	arc4random_buf(s->summer.key, sizeof(s->summer.key));
	return err
		       ?: data_stream_send_and_await_ack(
				  s,
				  (struct data_stream_record_header){
					  .type = RECORD_HELLO, .len = sizeof(s->summer.key), .a = s->n},
				  s->summer.key);
}

struct data_stream_sender *data_sender_new(const struct data_sender_config *source, int stream,
					   char error[CKPT_ERROR_MAX])
{
	struct data_stream_sender *s = must(calloc(1, sizeof(*s)));

	s->source = *source;
	s->stream = stream;
	s->reported_ms = monotonic_ms();
	while (source->dirs[s->n])
		s->n++;
	s->dirs = must(calloc(s->n + 1U, sizeof(*s->dirs)));
	for (uint16_t i = 0; i < s->n; i++)
		s->dirs[i] = (struct data_sender_dir_state){.sender = s,
							    .number = i,
							    .name = source->dirs[i],
							    .fd = -1,
							    .notify = -1,
							    .is_partial = i + source->partial >= s->n};
	if (result(s, begin(s), error) == 0)
		return s;
	data_sender_free(s);
	return nullptr;
}

void data_sender_free(struct data_stream_sender *s)
{
	file_changes_end_tracking(s);
	for_each_dir(d, s) {
		file_tree_free(&d->tree);
		close_fd(&d->fd);
	}
	close(s->stream);
	json_decref(s->selected);
	free(s->held);
	free(s->dirs);
	free(s);
}
