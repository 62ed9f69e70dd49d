/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interface of the migration and checkpoint code. One request is handled at a time, and `now`
 * holds the state of the current operation.
 *
 *   carry.c          requests, replies and the image directory
 *   carry_phase.c    phases and their allowed transitions
 *   carry_check.c    migration blockers
 *   carry_transfer.c image transfer: send, recv
 *   carry_end.c      discard and cleanup
 *   carry_round.c    source: pre-copy iterations
 *   carry_parent.c   source: validity of the parent images of an incremental dump
 *   carry_dump.c     source: ready and dump, up to the freeze
 *   carry_held.c     source: state collected while the application is frozen
 *   carry_thaw.c     source: resuming after an abort or a checkpoint
 *   carry_restore.c  target: restore, resume
 *   carry_stuck.c    watchdog for a hung CRIU
 *   carry_lazy.c     target: lazy (post-copy) memory restore
 *   carry_cpu.c      CPU features that the application may use
 *   carry_kept.c     checkpoints: place, share, seal, load
 *   carry_inside.c   worker that drives CRIU in the application's namespaces
 *
 * The worker reports with the JSON lines {"ready"}, {"held"}, {"unpacked"}, {"running"}, {"done"} and
 * {"error"}. After each of the first three it waits for {"do":"go"} or {"do":"undo"}.
 */
#ifndef SSI_RUN_CARRY_INT_H
#define SSI_RUN_CARRY_INT_H

#include <limits.h>

#include "ckpt/job.h"
#include "ckpt/outside.h"
#include "userland/lib/streams.h"
#include "userland/run/carry.h"
#include "userland/run/carry_phase.h"
#include "userland/run/run.h"
#include "userland/run/worker.h"

#define CARRY_APP_FILE "app.json" /* supervisor state, stored next to CRIU's images */
#define CARRY_LOG_FILE "output"	  /* tail of a detached application's log */
/* target: carry.program, which is too large for a worker's order */
#define CARRY_PROGRAM	  "program.json"
#define CARRY_LOG_CARRIED (64 << 10)
#define CARRY_LAZY_LEFT	  "the application's memory is still being restored after its last migration"

/*
 * Options of a migration or checkpoint, and the capabilities of the nodes involved. They are taken from the
 * request that starts it (`ready`, `dump`, `recv` or `load`) and remain valid until the next such request.
 */
struct carry_terms {
	bool conns_apart;  /* ssi_core migrates TCP connections instead of CRIU */
	bool without_init; /* the images omit ssi-init; each node starts its own */
	/* Source only. */
	bool saves;		   /* checkpoint: the freeze ends if the requester disconnects */
	bool closed;		   /* checkpoint without TCP connections */
	bool queues;		   /* connections in the accept queue can be migrated */
	bool awaits;		   /* the target restores thread priorities and has a fresh IPC namespace */
	bool streams;		   /* UNIX connections to local programs can be split across nodes */
	char to[STREAMS_NODE_MAX]; /* target node, or "" if unknown */
	bool keeps;		   /* set by `thaw`: keep the images for `seal` */
	/* Target only. */
	bool kept;	/* the images come from a checkpoint */
	bool reconnect; /* set by `restore`: also restore the checkpoint's TCP connections */
};

/* Target: state of the data directories received with the images. */
enum carry_dirs {
	DIRS_NONE,
	DIRS_BESIDE,   /* unpacked next to their final paths */
	DIRS_IN_PLACE, /* swapped into place; can be rolled back until the application runs */
};

struct carry {
	enum carry_phase phase; /* changed only by carry_to() */
	struct carry_terms terms;
	struct worker holder; /* worker that runs CRIU or unpacks data directories */
	struct worker mover;  /* worker that sends or receives images */
	struct keeper_request rq;
	bool busy;		       /* `rq` has not been answered yet */
	struct keeper_request gave_up; /* SOURCE_GIVEN_UP: answered once the application resumes */
	char dir[PATH_MAX];	       /* image directory, or "" if there is none */
	unsigned int rounds;	       /* number of pre-copy iterations in `dir` */
	json_t *app;		       /* CARRY_APP_FILE of the received images */
	int perf_fd;		       /* held open during a dump or restore */
	int64_t frozen_at_ms;	       /* CLOCK_REALTIME on the source node */
	/* Source only. */
	int stream;   /* stream passed with `dump`, or -1 */
	json_t *sent; /* sender's result if it arrived before `send`, or NULL */
	ino_t *data;  /* inodes of the data directories at the freeze */
	/* Target only. */
	json_t *program;       /* for struct ckpt_job; passed with `recv` or `load` */
	enum run_state before; /* previous state: RUN_WAITING, or RUN_MOVED if migrating back */
	enum carry_dirs dirs;
	char permit[PATH_MAX]; /* resume token: file to unlink before resuming, or "" */
};

extern struct carry now;

static inline void carry_to(enum carry_phase phase)
{
	carry_phase_go(&now.phase, phase);
}
/* Source: returns true if the images are complete. */
static inline bool carry_whole(void)
{
	return now.dir[0] && carry_is_written(now.phase);
}

/* ---- carry.c ---- */

/*
 * Makes `rq` the current request if it may start. Otherwise sends an error reply, in which `wanted`
 * describes the required state, and returns false.
 */
bool carry_begin(struct keeper_request rq, bool state_fits, const char *wanted);
/* Reply to the current request, unless it has been answered already. The reference to `fields` is stolen. */
void carry_answer_ok(json_t *fields);
void carry_answer_error(const char *remedy, const char *text);
/* Sends an error reply whose `code` (see keeper.h) tells netd why a retry may succeed. */
void carry_answer_again(int code, const char *remedy, const char *text);
/* Answers the request that aborted a dump or pre-copy iteration, now that the application has resumed. */
void carry_answer_gave_up(void);

/*
 * Parsers for fields common to several requests. carry_criu() returns the CRIU binary, or NULL if none is
 * given.
 */
const char *carry_criu(json_t *args);
struct carry_terms carry_terms_of(json_t *args);
/*
 * Selects the image directory, which is either created empty or must hold the number of iterations given in
 * the request. Returns 0 or -errno.
 */
int carry_take_dir(json_t *args);
/* Removes the images. Checkpoint images on disk are removed by a child process. */
void carry_drop_images(void);

/*
 * Returns the zero-terminated host PIDs of the processes included in the images. The caller frees the
 * array.
 */
pid_t *carry_pids(void);
/*
 * Gets the inodes of the application's stdio pipes on this node. Set `saves` for a checkpoint, after whose
 * restore all stdio is relayed.
 */
void carry_pipes(uint64_t pipes[3], bool saves);
/*
 * Returns the data directories to migrate, or NULL if there are none or they are already on the target
 * node.
 */
static inline char *const *carry_data(void)
{
	return run.opts.data_node[0] ? NULL : run.opts.data;
}
/*
 * Returns how the images store TCP connections. A checkpoint can omit them at dump time or at restore time.
 */
static inline enum ckpt_tcp carry_tcp(void)
{
	if (now.terms.conns_apart)
		return CKPT_TCP_APART;
	return now.terms.closed || (now.terms.kept && !now.terms.reconnect) ? CKPT_TCP_CLOSED
									    : CKPT_TCP_IMAGES;
}
struct ckpt_outside carry_outside(void);
/* Keep a perf event open while the application is frozen; see ckpt_perf_open(). */
void carry_perf_open(void);
void carry_perf_close(void);
/*
 * Switches real-time priority on or off for this process and its future children. It is on while the
 * application is frozen.
 */
void carry_ahead(bool on);

/* ---- carry_check.c, carry_cpu.c ---- */

/*
 * Returns the blockers of a migration or, with `saves`, of a checkpoint; see ckpt_check(). `without_init`
 * means that the target node starts its own ssi-init.
 */
json_t *carry_refusals(bool without_init, json_t *parted, bool saves);
/*
 * carry_cpu() returns the CPU features that the application may use. carry_cpu_came() records the features
 * received with a migration (borrowed; NULL if unknown).
 */
json_t *carry_cpu(void);
void carry_cpu_came(json_t *features);

/* ---- carry_transfer.c ---- */

/*
 * Runs `fn` in a child process, whose result line, {"bytes"…} or {"error"}, becomes the reply to the
 * request. If `done` is not NULL, it is called with a successful result and returns true if it will send
 * the reply itself later. Steals `order` and closes `fd`.
 */
typedef bool carry_done_fn(json_t *answer);
void carry_mover(int (*fn)(struct jsonline *to, json_t *order, int fd), json_t *order, int fd,
		 carry_done_fn *done);
/* Sends the result line from the child process. Returns `err`. */
int carry_report(struct jsonline *to, int err, uint64_t bytes, const char *error);
/* Sends a directory. `done` is as for carry_mover(). Closes `fd`. */
void carry_send_dir(const char *dir, int fd, carry_done_fn *done);
/*
 * Starts a sender while the images are still being written. It is told "go" when CRIU's images are ready,
 * "others" when the rest is, and "end" on the `send` request. Closes `fd`.
 */
void carry_send_early(int fd);
/*
 * Target: assembles the data directories from all iterations up to `upto` next to their final paths, then
 * replies with `answer` (borrowed).
 */
void carry_unpack(unsigned int upto, json_t *answer);

/* ---- carry_end.c ---- */

/* Removes the replaced data directories in the background, because they may be large. */
void carry_data_remove(void);

/* ---- carry_round.c, carry_parent.c: source, before the freeze ---- */

/* Starts a timer that removes the images unless the next request arrives in time. */
void carry_await_next(void);
/* Aborts pre-copy and removes its images. `rq` is answered when CRIU has finished the current iteration. */
void carry_rounds_end(struct keeper_request rq);
/* Ends pre-copy without a reply, after the application has exited. */
void carry_rounds_ended(void);
/* Returns true if the kernel can track dirty pages. */
bool carry_tracks(void);
/* Call before the soft-dirty bits are cleared. The next checkpoint then cannot be incremental. */
void carry_untracked(void);
/*
 * Returns true if memory was remapped or merged since the soft-dirty bits were cleared, which hides
 * changes.
 */
bool carry_remapped(const pid_t *pids);
/* Call right before the soft-dirty bits are cleared. Returns true if the next images may be incremental. */
bool carry_parent_begin(const pid_t *pids);
/*
 * Like carry_parent_begin(), for a prepared dump. If it cannot be incremental, removes the parent link to
 * force a full dump.
 */
void carry_parent_begin_dump(const pid_t *pids);
/*
 * Call while frozen. Returns true if the dump is incremental but memory was remapped after it began, which
 * makes the images invalid.
 */
bool carry_parent_stale(const pid_t *pids);

/* ---- carry_dump.c, carry_held.c, carry_thaw.c, carry_stuck.c: source ---- */

/* Leaves SOURCE_READY and stops CRIU, which has not touched the application. */
void carry_unready(void);
/* Closes the stream that was passed with `dump` without sending the images. */
void carry_stream_close(void);

/* Collects state in parallel with CRIU's dump, as soon as all processes have stopped. */
void carry_look(void);
/* Called when CRIU has written its images. Writes the remaining state and replies to `dump`. */
void carry_held(json_t *message);

/* Records which processes are stopped before the freeze, so that they stay stopped afterwards. */
void carry_note_stopped(const pid_t *pids);
/*
 * Sends SIGSTOP or SIGCONT to the processes that were not already stopped. The SIGSTOP keeps them from
 * running if CRIU is killed.
 */
void carry_stop_all(const pid_t *pids, int sig);
/* Resumes the application and ends the current operation. */
void carry_thawed(void);
/* Like carry_thawed(), after CRIU was killed without cleaning up. */
void carry_let_go(void);
/*
 * carry_unstick() arms a watchdog that kills CRIU after `limit_ms` without progress; 0 disarms it. Idle
 * time counts only while CRIU holds the application, unless `gives_up` is set.
 */
#define CARRY_UNDO_MS 2000 /* watchdog limit during an abort */
void carry_unstick(unsigned int limit_ms, bool gives_up);

/* ---- carry_restore.c, carry_lazy.c: target ---- */

/*
 * Starts CRIU, which does as much as it can without images. `pipes` has the stdio inodes recorded in the
 * images. An event reports when CRIU is waiting. `phase` is TARGET_STARTS, or TARGET_STARTS_ON if the
 * images have arrived. Returns 0 or -errno.
 */
int carry_prestart(const char *criu, json_t *pipes, enum carry_phase phase);
/* Rolls back the restore completely. */
void carry_restore_undone(void);
/*
 * If `stays` is set, keeps the received data directories, because no other node has their contents.
 * Otherwise puts the previous ones back.
 */
void carry_data_over(bool stays);
/*
 * Lazy memory restore, which continues while the application runs.
 *
 *   carry_lazy_start()  starts the page server before CRIU, if `memory` (bytes) is large enough
 *   carry_lazy_is()     returns true while pages are outstanding; CRIU must be told so
 *   carry_lazy_runs()   hands the images over to the page server once the application runs
 *   carry_lazy_stop()   stops the page server, for example after the processes were killed
 *   carry_lazy_waits()  defers a `check` request until all pages are restored
 */
void carry_lazy_start(uint64_t memory);
bool carry_lazy_is(void);
void carry_lazy_runs(void);
void carry_lazy_stop(void);
bool carry_lazy_waits(struct keeper_request rq);

/* ---- carry_inside.c ---- */

/*
 * Entry points for worker_inside(). The order contains the fields of struct ckpt_job "criu", "dir",
 * "rounds", "tcp", "data" and "without_init". A dump adds "parent", "fresh_ipc" and "external"; a restore
 * "lazy" and the inodes "pipes"; a pre-copy iteration "base" and "memory"; and unpacking "upto".
 *
 * The workers are forked from a copy of the supervisor made when the namespaces were created, so they do
 * not see later changes to its variables.
 */
space_fn carry_dump_inside, carry_round_inside, carry_take_inside, carry_restore_inside;

#endif
