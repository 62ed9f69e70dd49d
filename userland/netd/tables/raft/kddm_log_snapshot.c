// SPDX-License-Identifier: GPL-2.0
/*
 * Wrappers for writing and reading snapshots; see kddm_log.h. They work around libraft's error handling.
 * libraft retries only the first step of a write. If a later step fails, it forgets that a snapshot was
 * due, or waits forever for a received one. If a read fails, it frees a snapshot that it does not have.
 */
#include <stdlib.h>

#include "kddm_log.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

struct kddm_log_put {
	struct raft_io_snapshot_put req; /* request passed to libraft's backend */
	struct raft_io_snapshot_put *asked;
	raft_io_snapshot_put_cb cb;
	struct kddm_log *log;
	const struct raft_snapshot *snapshot;
	unsigned int trailing;
	uint64_t again_ms; /* time of the next retry; 0 while the write is in progress */
	bool failed;	   /* a failure has already been logged */
};

struct get {
	struct raft_io_snapshot_get req;
	struct raft_io_snapshot_get *asked;
	raft_io_snapshot_get_cb cb;
	struct kddm_log *log;
};

static struct kddm_log *log_of(struct raft_io *io)
{
	return (struct kddm_log *)((char *)io - offsetof(struct kddm_log, io));
}

/* ---- writing ---- */

/* A snapshot without trailing entries was received from the leader and replaces the local log. */
static bool is_from_leader(const struct kddm_log_put *p)
{
	return !p->trailing;
}

static void put_answer(struct kddm_log_put *p, int status)
{
	struct raft_io_snapshot_put *asked = p->asked;
	raft_io_snapshot_put_cb cb = p->cb;

	p->log->put = nullptr;
	free(p);
	cb(asked, status);
}

static void put_later(struct kddm_log_put *p, int status)
{
	if (!p->failed)
		log_err("cannot write a snapshot of the replicated log (%s); retrying",
			raft_strerror(status));
	p->failed = true;
	p->again_ms = p->log->io.time(&p->log->io) + KDDM_LOG_AGAIN_MS;
}

static void on_put(struct raft_io_snapshot_put *req, int status)
{
	struct kddm_log_put *p = req->data;
	struct kddm_log *log = p->log;

	if (status && status != RAFT_CANCELED) {
		put_later(p, status);
		return;
	}
	if (!status && is_from_leader(p) && kddm_mark_acked(log->mark, p->snapshot->index) < 0)
		kddm_log_fail(log, KDDM_LOG_MARK_UNWRITTEN);
	if (!status && kddm_log_broken(log))
		return;
	if (p->failed && !status)
		log_notice("the snapshot was written after a retry");
	put_answer(p, status);
}

static void put_begin(struct kddm_log_put *p)
{
	struct kddm_log *log = p->log;
	int rv;

	p->again_ms = 0;
	rv = log->uv.snapshot_put(&log->io, p->trailing, &p->req, p->snapshot, on_put);
	if (rv)
		put_later(p, rv);
}

static int guarded_put(struct raft_io *io, unsigned int trailing, struct raft_io_snapshot_put *req,
		       const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
	struct kddm_log *log = log_of(io);
	struct kddm_log_put *p = must(calloc(1, sizeof(*p)));

	*p = (struct kddm_log_put){
		.req.data = p, .asked = req, .cb = cb, .log = log, .snapshot = snapshot, .trailing = trailing};
	log->put = p;
	if (is_from_leader(p)) {
		if (kddm_mark_cut(log->mark, snapshot->index + 1) < 0)
			kddm_log_fail(log, KDDM_LOG_MARK_UNWRITTEN);
		log->last = snapshot->index;
		log->last_term = snapshot->term;
		log->stored.index = log->stored.term = 0;
	}
	if (!kddm_log_broken(log))
		put_begin(p);
	return 0;
}

void kddm_log_snapshots_tick(struct kddm_log *log)
{
	struct kddm_log_put *p = log->put;

	if (p && p->again_ms && log->io.time(&log->io) >= p->again_ms && !kddm_log_broken(log))
		put_begin(p);
}

bool kddm_log_snapshot_waits(const struct kddm_log *log)
{
	return log->put && log->put->failed && is_from_leader(log->put);
}

void kddm_log_snapshots_end(struct kddm_log *log)
{
	if (log->put)
		put_answer(log->put, RAFT_CANCELED);
}

/* ---- reading ---- */

/*
 * Returns an empty placeholder that libraft can safely send and free. It is dropped before it reaches the
 * network.
 */
static struct raft_snapshot *empty_snapshot(void)
{
	struct raft_snapshot *s = must(raft_calloc(1, sizeof(*s)));
	struct raft_buffer *buf = must(raft_calloc(1, sizeof(*buf)));

	raft_configuration_init(&s->configuration);
	s->index = UINT64_MAX; /* libraft requires at least the requested index */
	s->bufs = buf;
	s->n_bufs = 1;
	return s;
}

/*
 * The loaded snapshot may be newer than the one that libraft meant to send. libraft then updates the index
 * but not the term, so the receiver would reject the leader's next entries. Record the term so that
 * kddm_raft_io.c can correct the message.
 */
static void on_snapshot_loaded(struct raft_io_snapshot_get *req, struct raft_snapshot *snapshot, int status)
{
	struct get *g = req->data;
	struct raft_io_snapshot_get *asked = g->asked;
	raft_io_snapshot_get_cb cb = g->cb;
	struct kddm_log *log = g->log;

	free(g);
	if (status) {
		log_err("cannot read a snapshot of the replicated log (%s)", raft_strerror(status));
		raft_free(snapshot);
		snapshot = empty_snapshot();
	}
	log->loaded.index = snapshot->index;
	log->loaded.term = snapshot->term;
	cb(asked, snapshot, 0);
	log->loaded.index = log->loaded.term = 0;
}

static int guarded_get(struct raft_io *io, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb)
{
	struct kddm_log *log = log_of(io);
	struct get *g = must(calloc(1, sizeof(*g)));
	int rv;

	*g = (struct get){.req.data = g, .asked = req, .cb = cb, .log = log};
	rv = log->uv.snapshot_get(io, &g->req, on_snapshot_loaded);
	if (rv)
		free(g);
	return rv;
}

void kddm_log_snapshots(struct kddm_log *log)
{
	log->io.snapshot_put = guarded_put;
	log->io.snapshot_get = guarded_get;
}
