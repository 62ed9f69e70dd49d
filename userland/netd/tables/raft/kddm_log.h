/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Wraps libraft's disk I/O and checks the log against the mark file (kddm_mark.h). A log that has lost
 * acknowledged entries is rejected with RAFT_CORRUPT rather than accepted as a shorter log. Runs on the
 * event loop thread.
 *
 * After a failed write nothing more is written, because the node would otherwise acknowledge entries that
 * it does not have. The log must be closed and reopened. Snapshots are an exception, see below.
 */
#ifndef SSI_KDDM_LOG_H
#define SSI_KDDM_LOG_H

#include <raft.h>
#include <raft/uv.h>

#include "kddm_mark.h"

/* Error messages describe the mark file, because operators do not know the term. */
#define KDDM_LOG_MARK		"the file 'mark', which records this node's votes and acknowledged entries"
#define KDDM_LOG_MARK_UNWRITTEN "cannot write " KDDM_LOG_MARK

struct kddm_log_append;
struct kddm_log_put;

struct kddm_log {
	struct raft_io io;		    /* for raft_init() */
	struct raft_io uv;		    /* libraft's original functions */
	struct raft_uv_transport transport; /* a stub: messages do not go through libraft */
	struct kddm_mark *mark;
	struct kddm_log_append *appends; /* writes in progress */
	struct kddm_log_put *put;	 /* snapshot being written or awaiting a retry */
	struct {			 /* snapshot loaded for sending; 0: none to send */
		raft_index index;
		raft_term term;
	} loaded;
	raft_io_close_cb closed;
	char dir[256];
	raft_term term;
	raft_index last; /* last index submitted for writing */
	raft_term last_term;
	struct { /* last entry known to be on disk; 0: unknown */
		raft_index index;
		raft_term term;
	} stored;
	uint64_t done;	/* number of completed writes */
	uint64_t bytes; /* bytes submitted since the last snapshot */
	bool refused;	/* libraft did not accept the last proposal into its log */
	bool damaged;	/* this log must not be used again */
	bool started;
	bool unnamed;	  /* a finished segment could not be renamed */
	bool cutting;	  /* a truncation is in progress or has failed */
	char broken[300]; /* description of the failure; "" if none */
};

/* Returns 0, or a RAFT_* error with the reason in log->io.errmsg. */
int kddm_log_open(struct kddm_log *log, uv_loop_t *loop, const char *dir);
/*
 * Returns the reason if a write has failed, else NULL. After a failure nothing is written, and no Raft
 * message may be sent or received. The log must be closed within a second, because libraft then retries and
 * crashes.
 */
const char *kddm_log_broken(struct kddm_log *log);
__attribute__((format(printf, 2, 3))) void kddm_log_fail(struct kddm_log *log, const char *fmt, ...);
/* Process a libraft trace message. May be called from any libraft thread (kddm_log_heard.c). */
void kddm_log_trace(struct kddm_log *log, const char *text);
/* Call after raft_close(). */
void kddm_log_close(struct kddm_log *log, void (*closed)(void *arg), void *arg);

/*
 * Snapshots (kddm_log_snapshot.c). A failed snapshot write is retried every KDDM_LOG_AGAIN_MS while libraft
 * waits.
 */
#define KDDM_LOG_AGAIN_MS 1000
void kddm_log_snapshots(struct kddm_log *log);	    /* call once, after log->uv is set */
void kddm_log_snapshots_tick(struct kddm_log *log); /* call a few times per second */
void kddm_log_snapshots_end(struct kddm_log *log);  /* stop writing snapshots */
/*
 * Returns true while a snapshot from the leader cannot be written. Until it is, this node has no current
 * cluster state.
 */
bool kddm_log_snapshot_waits(const struct kddm_log *log);

#endif
