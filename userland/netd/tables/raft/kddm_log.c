// SPDX-License-Identifier: GPL-2.0
/*
 * Wrappers for libraft's I/O functions that maintain and check the mark file; see kddm_log.h. The mark is
 * updated before libraft learns that a write is complete, and thus before any acknowledgement or vote
 * leaves this machine.
 *
 * libraft is never told that a write failed, because its error paths free memory it no longer owns,
 * continue as if the entries were stored, or confuse structure types. A failed request stays pending until
 * the log is closed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "kddm_log.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

struct kddm_log_append {
	struct raft_io_append req; /* request passed to libraft's backend */
	struct raft_io_append *asked;
	raft_io_append_cb cb;
	struct kddm_log *log;
	raft_index last;
	raft_term term; /* term of entry `last`; 0 if it was truncated meanwhile */
	struct kddm_log_append *next;
};

static struct kddm_log *log_of(struct raft_io *io)
{
	return (struct kddm_log *)((char *)io - offsetof(struct kddm_log, io));
}

/* ---- failures ---- */

void kddm_log_fail(struct kddm_log *log, const char *fmt, ...)
{
	va_list ap;

	if (log->broken[0])
		return;
	va_start(ap, fmt);
	vsnprintf(log->broken, sizeof(log->broken), fmt, ap);
	va_end(ap);
}

/* libraft does not report a write that fails after it was started, but leaves a message in errmsg. */
const char *kddm_log_broken(struct kddm_log *log)
{
	int err;

	if (log->started && sscanf(log->io.errmsg, "write failed: -%d", &err) == 1)
		kddm_log_fail(log, "%s", strerror(err));
	else if (log->started && log->io.errmsg[0])
		kddm_log_fail(log, "%s", log->io.errmsg);
	else if (log->started && __atomic_load_n(&log->unnamed, __ATOMIC_RELAXED))
		kddm_log_fail(log, "a log segment cannot be truncated and renamed");
	return log->broken[0] ? log->broken : nullptr;
}

/* ---- loading ---- */

static void free_entries(struct raft_entry *entries, size_t n)
{
	void *batch = nullptr;

	for (size_t i = 0; i < n; i++) {
		if (entries[i].batch && entries[i].batch == batch)
			continue;
		batch = entries[i].batch;
		raft_free(batch ? batch : entries[i].buf.base);
	}
	raft_free(entries);
}

static void free_snapshot(struct raft_snapshot *s)
{
	if (!s)
		return;
	raft_configuration_close(&s->configuration);
	for (unsigned int i = 0; i < s->n_bufs; i++)
		raft_free(s->bufs[i].base);
	raft_free(s->bufs);
	raft_free(s);
}

static bool is_writable(const char *dir)
{
	char path[300], block[4096] = "";
	bool ok;
	int fd;

	snprintf(path, sizeof(path), "%s/probe", dir);
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	ok = write(fd, block, sizeof(block)) == sizeof(block) && !fsync(fd);
	close(fd);
	unlink(path);
	return ok;
}

static int check_against_mark(struct kddm_log *log, raft_term term, raft_id vote)
{
	uint64_t index = kddm_mark_index(log->mark);

	if (log->last < index)
		snprintf(log->io.errmsg, sizeof(log->io.errmsg),
			 "entries up to %llu were acknowledged, the log ends at %llu",
			 (unsigned long long)index, (unsigned long long)log->last);
	else if (!kddm_mark_agrees(log->mark, term, vote))
		snprintf(log->io.errmsg, sizeof(log->io.errmsg),
			 "the term and vote in the log (%llu, %llx) do not match " KDDM_LOG_MARK,
			 (unsigned long long)term, (unsigned long long)vote);
	else
		return 0;
	log->damaged = true;
	return RAFT_CORRUPT;
}

static int guarded_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
			struct raft_snapshot **snapshot, raft_index *start_index,
			struct raft_entry *entries[], size_t *n_entries)
{
	struct kddm_log *log = log_of(io);
	int rv = log->uv.load(io, term, voted_for, snapshot, start_index, entries, n_entries);

	/* If loading fails although the disk accepts new files, the log itself is damaged. */
	log->damaged = rv && is_writable(log->dir);
	if (rv)
		return log->damaged ? RAFT_CORRUPT : rv;
	log->term = *term;
	log->last = *start_index + *n_entries - 1;
	for (size_t i = 0; i < *n_entries; i++)
		log->bytes += (*entries)[i].buf.len;
	log->last_term = *n_entries ? (*entries)[*n_entries - 1].term : 0;
	if (*snapshot && (*snapshot)->index >= log->last) {
		log->last = (*snapshot)->index;
		log->last_term = (*snapshot)->term;
	}
	rv = check_against_mark(log, *term, *voted_for);
	/* The reply to the first matching heartbeat acknowledges the whole log. */
	if (!rv && kddm_mark_acked(log->mark, log->last) < 0)
		rv = RAFT_IOERR;
	if (!rv)
		return 0;
	free_entries(*entries, *n_entries);
	free_snapshot(*snapshot);
	*entries = nullptr;
	*snapshot = nullptr;
	*n_entries = 0;
	return rv;
}

/* ---- writing ---- */

static int guarded_bootstrap(struct raft_io *io, const struct raft_configuration *conf)
{
	struct kddm_log *log = log_of(io);

	int rv;

	if (kddm_mark_vote(log->mark, 1, 0) < 0) /* the term and vote that bootstrap writes */
		return RAFT_IOERR;
	rv = log->uv.bootstrap(io, conf);
	if (!rv)
		kddm_mark_voted(log->mark);
	return rv;
}

static int guarded_set_term(struct raft_io *io, raft_term term)
{
	struct kddm_log *log = log_of(io);
	bool written = !kddm_log_broken(log) && !kddm_mark_vote(log->mark, term, 0) &&
		       !log->uv.set_term(io, term);

	if (written) {
		log->term = term;
		kddm_mark_voted(log->mark);
	} else {
		kddm_log_fail(log, "cannot store term %llu: %s", (unsigned long long)term,
			      log->io.errmsg[0] ? log->io.errmsg : KDDM_LOG_MARK_UNWRITTEN);
	}
	return 0;
}

static int guarded_set_vote(struct raft_io *io, raft_id id)
{
	struct kddm_log *log = log_of(io);
	bool written = !kddm_log_broken(log) && !kddm_mark_vote(log->mark, log->term, id) &&
		       !log->uv.set_vote(io, id);

	if (written)
		kddm_mark_voted(log->mark);
	else
		kddm_log_fail(log, "cannot store a vote: %s",
			      log->io.errmsg[0] ? log->io.errmsg : KDDM_LOG_MARK_UNWRITTEN);
	return 0;
}

static void append_answer(struct kddm_log_append *a, int status)
{
	struct raft_io_append *asked = a->asked;
	struct kddm_log_append **p = &a->log->appends;
	raft_io_append_cb cb = a->cb;

	while (*p != a)
		p = &(*p)->next;
	*p = a->next;
	free(a);
	cb(asked, status);
}

static void on_appended(struct raft_io_append *req, int status)
{
	struct kddm_log_append *a = req->data;
	struct kddm_log *log = a->log;

	if (status && status != RAFT_CANCELED)
		kddm_log_fail(log, "cannot store entries: %s",
			      log->io.errmsg[0] ? log->io.errmsg : raft_strerror(status));
	else if (!status && !kddm_log_broken(log) && kddm_mark_acked(log->mark, a->last) < 0)
		kddm_log_fail(log, KDDM_LOG_MARK_UNWRITTEN);
	if (status != RAFT_CANCELED && kddm_log_broken(log))
		return;
	log->done++;
	if (!status && a->term) {
		log->stored.index = a->last;
		log->stored.term = a->term;
	}
	append_answer(a, status);
}

static void note_entries(struct kddm_log *log, const struct raft_entry entries[], unsigned int n)
{
	log->last += n;
	log->last_term = n ? entries[n - 1].term : log->last_term;
	for (unsigned int i = 0; i < n; i++)
		log->bytes += entries[i].buf.len;
}

static int guarded_append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[],
			  unsigned int n, raft_io_append_cb cb)
{
	struct kddm_log *log = log_of(io);
	struct kddm_log_append *a = must(calloc(1, sizeof(*a)));
	int rv;

	a->req.data = a;
	a->asked = req;
	a->cb = cb;
	a->log = log;
	a->last = log->last + n;
	a->term = n ? entries[n - 1].term : 0;
	a->next = log->appends;
	log->appends = a;
	log->refused = false;
	note_entries(log, entries, n);
	if (kddm_log_broken(log))
		return 0;
	rv = log->uv.append(io, &a->req, entries, n, on_appended);
	if (rv)
		kddm_log_fail(log, "cannot store entries: %s",
			      log->io.errmsg[0] ? log->io.errmsg : raft_strerror(rv));
	return 0;
}

/* Truncated entries no longer count as acknowledged, even if their writes are still in progress. */
static int guarded_truncate(struct raft_io *io, raft_index index)
{
	struct kddm_log *log = log_of(io);

	if (kddm_log_broken(log))
		return 0;
	if (kddm_mark_cut(log->mark, index) < 0 || log->uv.truncate(io, index))
		kddm_log_fail(log, "cannot truncate the log at entry %llu", (unsigned long long)index);
	for (struct kddm_log_append *a = log->appends; a; a = a->next)
		if (a->last >= index) {
			a->last = index - 1;
			a->term = 0;
		}
	if (log->stored.index >= index)
		log->stored.index = log->stored.term = 0;
	log->last = index - 1;
	return 0;
}

/* ---- start and close ---- */

static int guarded_start(struct raft_io *io, unsigned int msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
	struct kddm_log *log = log_of(io);

	io->errmsg[0] = '\0'; /* loading leaves a message there even on success */
	log->started = true;
	return log->uv.start(io, msecs, tick, recv);
}

/* Cancel the failed requests, which were left pending. */
static void on_closed(struct raft_io *io)
{
	struct kddm_log *log = log_of(io);

	while (log->appends)
		append_answer(log->appends, RAFT_CANCELED);
	kddm_log_snapshots_end(log);
	log->closed(io);
}

static void guarded_close(struct raft_io *io, raft_io_close_cb cb)
{
	struct kddm_log *log = log_of(io);

	log->closed = cb;
	log->uv.close(io, on_closed);
}

/* ---- opening ---- */

static bool has_log(const char *dir)
{
	static const char *const names[] = {"metadata1", "metadata2"};
	char path[300];

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
		if (!access(path, F_OK))
			return true;
	}
	return false;
}

static int open_mark(struct kddm_log *log, uv_loop_t *loop, const char *dir)
{
	int r = kddm_mark_open(loop, dir, !has_log(dir), &log->mark);

	if (!r)
		return 0;
	log->damaged = r == -ENODATA;
	if (log->damaged)
		snprintf(log->io.errmsg, sizeof(log->io.errmsg), "cannot read " KDDM_LOG_MARK);
	else
		snprintf(log->io.errmsg, sizeof(log->io.errmsg), "%s/mark: %s", dir, strerror(-r));
	return log->damaged ? RAFT_CORRUPT : r == -ENOSPC ? RAFT_NOSPACE : RAFT_IOERR;
}

static int no_init(struct raft_uv_transport *t, raft_id id, const char *address)
{
	return 0;
}

static int no_listen(struct raft_uv_transport *t, raft_uv_accept_cb cb)
{
	return 0;
}

static int no_connect(struct raft_uv_transport *t, struct raft_uv_connect *req, raft_id id,
		      const char *address, raft_uv_connect_cb cb)
{
	return RAFT_NOCONNECTION;
}

static void no_close(struct raft_uv_transport *t, raft_uv_transport_close_cb cb)
{
	cb(t);
}

int kddm_log_open(struct kddm_log *log, uv_loop_t *loop, const char *dir)
{
	int rv;

	memset(log, 0, sizeof(*log));
	snprintf(log->dir, sizeof(log->dir), "%s", dir);
	rv = open_mark(log, loop, dir);
	if (rv)
		return rv;
	log->transport = (struct raft_uv_transport){
		.version = 1, .init = no_init, .listen = no_listen, .connect = no_connect, .close = no_close};
	rv = raft_uv_init(&log->io, loop, dir, &log->transport);
	if (rv) {
		kddm_mark_close(log->mark, nullptr, nullptr);
		return rv;
	}
	log->uv = log->io;
	log->io.load = guarded_load;
	log->io.bootstrap = guarded_bootstrap;
	log->io.set_term = guarded_set_term;
	log->io.set_vote = guarded_set_vote;
	log->io.append = guarded_append;
	log->io.truncate = guarded_truncate;
	log->io.start = guarded_start;
	log->io.close = guarded_close;
	kddm_log_snapshots(log);
	return 0;
}

void kddm_log_close(struct kddm_log *log, void (*closed)(void *arg), void *arg)
{
	raft_uv_close(&log->io);
	kddm_mark_close(log->mark, closed, arg);
}
