/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interface of the migration and checkpoint code. One request is handled at a time, and `migration`
 * holds the state of the current operation.
 *
 *   migrate.c       requests, replies and the image directory
 *   phase.c         phases and their allowed transitions
 *   check.c         migration blockers
 *   transfer.c      image transfer: send, recv
 *   data_stream.c   the stream of the data directories
 *   sockets.c       pre-copy of the connections, and their fence
 *   throttle.c      source: slowing the application during pre-copy
 *   end.c           discard and cleanup
 *   round.c         source: pre-copy iterations
 *   memory.c        source: the tracker that streams large mappings
 *   parent.c        source: validity of the parent images of an incremental dump
 *   dump.c          source: ready and dump, up to the freeze
 *   dump_state.c        source: state collected while the application is frozen
 *   locks.c         source: handing over the locks of --exclusive
 *   thaw.c          source: resuming after an abort or a checkpoint
 *   restore.c       target: restore, resume
 *   orphan.c        target: the outcome if the worker is killed after `resume`
 *   criu_timeout.c  watchdog for a hung CRIU
 *   cpu.c           CPU features that the application may use
 *   checkpoint.c    checkpoints: place, share, seal, load
 *   cgroup_freezer.c        pause and unpause with the cgroup freezer
 *   criu_worker.c   worker that drives CRIU in the application's namespaces
 */
#ifndef SSI_RUN_MIGRATE_INT_H
#define SSI_RUN_MIGRATE_INT_H

#include <limits.h>

#include "ckpt/job.h"
#include "ckpt/outside.h"
#include "ckpt/workers/verdicts.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/run/migrate/migrate.h"
#include "userland/run/migrate/phase.h"
#include "userland/run/app/run.h"
#include "userland/run/system/worker.h"

#define MIGRATE_APP_FILE "app.json" /* supervisor state, stored next to CRIU's images */
#define MIGRATE_LOG_FILE "output"   /* see logfile_export() */
/* target: migration.program, which is too large for a worker's order */
#define MIGRATE_PROGRAM "program.json"

/* Source: state of the locks in the --exclusive directories. */
enum migrate_locks { LOCKS_HELD, LOCKS_RELEASING, LOCKS_RELEASED };

/* Target: state of the data directories received with the images. */
enum migrate_dirs {
	DIRS_NONE,
	DIRS_STAGED,   /* unpacked next to their final paths */
	DIRS_IN_PLACE, /* swapped into place; can be rolled back until the application runs */
	DIRS_IN_DOUBT, /* in place, and the cluster may have made them the current copy */
};

/* Target: whether the memory stream has started CRIU. The value is valid in the target's phases. */
enum migrate_memory {
	MEMORY_IN_IMAGES,
	MEMORY_PRECOPIED, /* the application still runs on the source */
	MEMORY_COMPLETES, /* the stream of the final images is open */
};

struct migration {
	enum migrate_phase phase;   /* changed only by migrate_set_phase() */
	struct migration_plan plan; /* see migrate_adopt_plan() */
	struct worker holder;	    /* worker that runs CRIU or unpacks data directories */
	struct worker mover;	    /* worker that sends or receives images */
	struct supervisor_request rq;
	bool busy;			   /* `rq` has not been answered yet */
	struct supervisor_request gave_up; /* SOURCE_ABORTED: answered once the application resumes */
	char dir[PATH_MAX];		   /* image directory, or "" if there is none */
	unsigned int rounds;		   /* number of pre-copy iterations in `dir` */
	json_t *app;			   /* MIGRATE_APP_FILE of the received images */
	int64_t frozen_ns, thawed_ns;	   /* source: the last freeze on CLOCK_BOOTTIME */
	int64_t frozen_at_ms;		   /* CLOCK_REALTIME on the source node */
	/* Source only. */
	int stream;		  /* stream passed with `dump`, or -1 */
	json_t *sent;		  /* sender's result if it arrived before `send`, or NULL */
	uint64_t *data;		  /* identities of the data directories at the freeze */
	bool keep_images;	  /* set by `thaw`: keep the images for `seal` */
	enum migrate_locks locks; /* set by `send` */
	void (*sender)(
		void); /* answers `send` while a shadow's link replaces the stream, and is NULL otherwise */
	/* Target only. */
	struct restore_hints hints;			 /* holds a reference to its `json` */
	bool from_checkpoint;				 /* the images come from a checkpoint */
	bool reconnect, data_recorded, streams_expected; /* as in `restore` */
	json_t *program;       /* for struct ckpt_job; passed with `recv` or `load` */
	enum run_state before; /* previous state: RUN_WAITING, or RUN_MOVED if migrating back */
	enum migrate_dirs dirs;
	enum migrate_memory memory;
	char resume_token[PATH_MAX]; /* resume token: file to unlink before resuming, or "" */
};

extern struct migration migration;

static inline void migrate_set_phase(enum migrate_phase phase)
{
	migrate_phase_go(&migration.phase, phase);
}
/* Source: returns true if the images are complete. */
static inline bool migrate_images_complete(void)
{
	return migration.dir[0] && migrate_is_written(migration.phase);
}

/* The dump of a shadow's round leaves run.state at RUN_RUNNING, and sends no signal to the processes. */
static inline bool migrate_dumps_for_shadow(void)
{
	return migration.plan.shadow && migrate_is_source(migration.phase);
}

static inline bool migrate_memory_arrives(void)
{
	return migrate_is_target(migration.phase) && migration.memory != MEMORY_IN_IMAGES;
}

/* ---- migrate.c ---- */

/* Makes `rq` the current request. If there is another one, refuses `rq` and returns false. */
bool migrate_begin(struct supervisor_request rq);
/* The same with a further condition, which `wanted` describes. */
bool migrate_begin_if(struct supervisor_request rq, bool fits, const char *wanted);
/* Reply to the current request, unless it has been answered already. The reference to `fields` is stolen. */
void migrate_answer_ok(json_t *fields);
void migrate_refuse(enum error_kind kind, const char *remedy, const char *text);
#define migrate_answer_error(remedy, text) migrate_refuse(KIND_FAILED, remedy, text)
#define migrate_answer_busy(text)	   migrate_refuse(KIND_BUSY, "try again", text)
#define MIGRATE_UNHARMED		   "the application continues to run"
#define MIGRATE_TRY_AGAIN		   MIGRATE_UNHARMED "; try again"
/* Answers the request that aborted a dump or pre-copy iteration, now that the application has resumed. */
void migrate_answer_gave_up(void);

/* Begins an operation with the plan of `ready`, `dump`, `recv` or `load`, which is valid until the next one. */
void migrate_adopt_plan(const struct migration_plan *plan);
/*
 * Selects the image directory, which is either created empty or must hold the number of iterations given in
 * the plan. Returns 0 or -errno.
 */
int migrate_take_dir(const struct migration_plan *plan);
/* Removes the images. Checkpoint images on disk are removed by a child process. */
void migrate_drop_images(void);

/*
 * Returns the zero-terminated host PIDs of the processes included in the images. The caller frees the
 * array.
 */
pid_t *migrate_pids(void);
/* Returns a copy of the result of app_ns_list_pids() without the processes that the images omit. */
pid_t *migrate_pids_of(const pid_t *all);
/* The same before the plan is known: ssi-init is omitted if that is possible. */
pid_t *migrate_pids_without_init(const pid_t *all);
/*
 * Gets the inodes of the application's stdio pipes on this node. Set `checkpoint` for a checkpoint, after
 * whose restore all stdio is relayed.
 */
void migrate_pipes(uint64_t pipes[3], bool checkpoint);
json_t *migrate_pipes_json(bool checkpoint);
/*
 * Returns the data directories to migrate, or NULL if there are none or they are already on the target
 * node.
 */
static inline char *const *migrate_data(void)
{
	return run.opts.data_node[0] ? nullptr : run.opts.data;
}
/*
 * Returns how the images store TCP connections. A checkpoint can omit them at dump time or at restore time.
 */
static inline enum ckpt_tcp migrate_tcp(void)
{
	if (migration.plan.shadow) /* CRIU sees only the inner connections; see ckpt/sockets/inet/inner.h */
		return CKPT_TCP_IMAGES;
	if (migration.plan.conns_apart)
		return CKPT_TCP_MODULE;
	return migration.plan.closed || (migration.from_checkpoint && !migration.reconnect) ? CKPT_TCP_CLOSED
											    : CKPT_TCP_IMAGES;
}
struct ckpt_supervisor_context migrate_outside(void);
/* Ends the blocking of loopback traffic and the handling of sockets that a dump or restore has begun. */
void migrate_network_end(void);
/*
 * Switches real-time priority on or off for this process and its future children. It is on while the
 * application is frozen.
 */
void migrate_rt_priority(bool on);
/* The same for a worker, if it is running. */
void migrate_worker_rt_priority(const struct worker *w, bool on);

/* ---- check.c, cpu.c ---- */

/*
 * Returns the blockers of the migration, checkpoint or round that `plan` describes; see ckpt_find_blockers().
 * `redundant` is for fds_snapshot_begin_without().
 */
json_t *migrate_refusals(const struct migration_plan *plan, const pid_t *redundant);
/* Returns the borrowed notes of the last such call. The checks in the freeze append theirs. */
json_t *migrate_round_notes(void);
/* Returns what any restore needs on its node; see ckpt_list_target_requirements(). Losses are added to `notes`. */
json_t *migrate_needs(const pid_t *pids, const struct migration_plan *plan, json_t *frozen, json_t *notes);
/* Adds what the walk of the data directories finds to `reply`, which it steals, and answers the request. */
void migrate_finish_check(struct supervisor_request rq, json_t *reply);
/*
 * migrate_cpu() returns the CPU features that the application may use. migrate_cpu_import() records the
 * features received with a migration (borrowed; NULL if unknown). `programs` comes from the source's
 * migrate_cpu_programs(), and covers the worker processes, which do not exist yet.
 */
json_t *migrate_cpu(void);
json_t *migrate_cpu_programs(const pid_t *pids);
void migrate_cpu_import(const pid_t *pids, json_t *features, json_t *programs);

/* ---- transfer.c ---- */

/*
 * Runs `fn` in a child process, whose result line becomes the reply to the
 * request. If `done` is not NULL, it is called with a successful result and returns true if it will send
 * the reply itself later. Steals `order` and closes `fd`.
 */
typedef bool migrate_done_fn(json_t *answer);
void migrate_mover(worker_fn *fn, json_t *order, int fd, migrate_done_fn *done);
/* These send an event or the result line from the child process. migrate_report() returns `err`. */
void migrate_report_progress(const char *what, uint64_t bytes, uint64_t of);
int migrate_report(int err, uint64_t bytes, const char *error);
/* Sends a directory. `done` is as for migrate_mover(). Closes `fd`. */
void migrate_send_dir(const char *dir, int fd, migrate_done_fn *done);
/*
 * Starts a sender while the images are still being written. It is told "go" when CRIU's images are ready,
 * "others" when the rest is, and "end" on the `send` request. Closes `fd`.
 */
void migrate_send_early(int fd);
/*
 * Target: assembles the data directories from all iterations up to `upto` next to their final paths, then
 * replies with `answer` (borrowed).
 */
void migrate_unpack(unsigned int upto, json_t *answer);

/* ---- data_stream.c, throttle.c ---- */

/* Returns true if this node has an end of the stream, whether or not that has failed. */
bool migrate_data_streams(void);
/* Returns "" if the target's copies are complete, and otherwise the reason why they are not. */
const char *migrate_data_error(void);
enum error_kind migrate_data_error_kind(void);
/* Gives the worker real-time priority. */
void migrate_data_hurry(void);
/* Source: all processes are frozen, and then CRIU has finished with the directories. */
void migrate_data_frozen(void);
void migrate_data_last(void);
/* Calls `then` as soon as the transfer is complete or has failed, unless it is stopped first. */
void migrate_data_then(void (*then)(void));
/* Call after the commit of a shadow's round, or before the thaw of an aborted one. Pending answers are dropped. */
void migrate_data_next_round(void);
/* Returns true if the received copies are still those of a shadow; see shadow_copy.h. */
bool migrate_data_is_shadow(void);
void migrate_data_stop(void);
void migrate_data_requester_gone(unsigned int conn);

void migrate_throttle_end(void);
void migrate_throttle_requester_gone(unsigned int conn);

/* ---- sockets.c ---- */

/* Source: call this when all processes are frozen. */
void migrate_sockets_frozen(void);
/*
 * Source: keeps the dumped connections from sending a FIN or RST. After a pre-copy, the fence does so at first, and
 * the sockets enter repair mode only when the images have been sent.
 */
void migrate_sockets_dumped(const pid_t *pids);
void migrate_sockets_sent(void);
/* Call these when the connections continue on the source or on the target. */
void migrate_sockets_stay(void);
void migrate_sockets_arrive(void);
void migrate_sockets_end(void);
bool migrate_sockets_are_precopied(void); /* on the target */

/* ---- end.c ---- */

/* These three functions implement struct migration_hooks. The last two are in restore.c. */
void migrate_ended(void);
void migrate_ended_early(int status);
bool migrate_is_returning(void);
/* Removes the replaced data directories in the background, because they may be large. */
void migrate_data_remove(void);

/* ---- round.c, parent.c: source, before the freeze ---- */

/* Starts a timer that removes the images unless the next request arrives in time. */
void migrate_await_next(void);
/* Aborts pre-copy and removes its images. `rq` is answered when CRIU has finished the current iteration. */
void migrate_rounds_end(struct supervisor_request rq);
/* Ends pre-copy without a reply, after the application has exited. */
void migrate_rounds_ended(void);
/* Returns true if the kernel can track dirty pages. */
bool migrate_tracks(void);
/* Call before the soft-dirty bits are cleared. The next checkpoint then cannot be incremental. */
void migrate_untracked(void);
/*
 * Returns true if memory was remapped or merged since the soft-dirty bits were cleared, which hides
 * changes.
 */
bool migrate_remapped(const pid_t *pids);
/* Call right before the soft-dirty bits are cleared. Returns true if the next images may be incremental. */
bool migrate_parent_begin(const pid_t *pids);
/*
 * Like migrate_parent_begin(), for a prepared dump. If it cannot be incremental, removes the parent link to
 * force a full dump.
 */
void migrate_parent_begin_dump(const pid_t *pids);
/*
 * Call while frozen. Returns true if the dump is incremental but memory was remapped after it began, which
 * makes the images invalid.
 */
bool migrate_parent_stale(const pid_t *pids);

/* ---- memory.c: source ---- */

/* Sets the memory and the workers in the reply to `check`, and adds notes. Needs a snapshot of the fds. */
void migrate_memory_offer(const pid_t *pids, const struct worker_eligibility_verdicts *verdicts,
			  struct check_reply *reply);
/* Returns no verdicts without `with_workers`, or in a container image. */
struct worker_eligibility_verdicts migrate_examine_workers(const pid_t *pids, bool with_workers);
/* Sets only the footprint, which is all that a checkpoint needs. */
void migrate_memory_measure(const pid_t *pids, struct check_reply *reply);
/* Returns NULL while the tracker runs, and otherwise the reason why it does not. */
const char *migrate_memory_error(void);
enum error_kind migrate_memory_error_kind(void);
/* Makes the tracker continue on its own until the freeze. It then serves this socket, which stays open. */
void migrate_memory_follow(int worker);
/* Lets the tracker send the changes while the supervisor checks the application for the last time. */
void migrate_memory_catch_up(void);
/* Continues a stopped tracker. No SIGCHLD reports that stop while the tracker has keepers (ckpt/memory/source/keeper.h). */
void migrate_memory_wake(void);
/* Gives the tracker real-time priority, or takes it away. */
void migrate_memory_hurry(bool on);
/* Clears `memory_stream` and `workers` if this node or the application does not support them. */
void migrate_memory_limit_plan(struct migration_plan *plan);
/* Encodes the reply to `dump`, whose values it steals, with the tracker's bytes from the worker's "held". */
json_t *migrate_memory_count(const struct worker_report *held, const pid_t *pids, struct dump_reply reply);
/* Ends the tracking, if there is any. A dump in progress then rolls back. */
void migrate_memory_stop(void);
void migrate_memory_requester_gone(unsigned int conn);

/* ---- locks.c: source ---- */

/* Returns the array of the --exclusive directories, or NULL. */
json_t *migrate_exclusive_dirs(void);
int migrate_locks_select(const pid_t *pids, char error[CKPT_ERROR_MAX]);
/* Calls `then` once the locks are released, or fails the current request. */
void migrate_locks_release(void (*then)(void));
void migrate_locks_released(const char *error);
/* Call before the processes continue. After a failure, the application has ended and `thaw` has its reply. */
bool migrate_locks_take_back(void);

/* ---- dump.c, dump_state.c, thaw.c, criu_timeout.c: source ---- */

/* Leaves SOURCE_READY and stops CRIU, which has not touched the application. */
void migrate_unready(void);
/* Closes the stream that was passed with `dump` without sending the images. */
void migrate_stream_close(void);

/* Collects state in parallel with CRIU's dump, when the worker reports that all processes are frozen. */
void migrate_collect_state(void);
/* Called when CRIU has written its images. Writes the remaining state and replies to `dump`. */
void migrate_held(const struct worker_report *held);

/* Records which processes are stopped before the freeze, so that they stay stopped afterwards. */
void migrate_note_stopped(const pid_t *pids);
/*
 * Sends SIGSTOP or SIGCONT to the processes that were not already stopped. The SIGSTOP keeps them from
 * running if CRIU is killed.
 */
void migrate_stop_all(const pid_t *pids, int sig);
/* Ends the dump for a shadow in any phase, and replies after the thaw. Valid images leave the phase SOURCE_KEPT. */
void migrate_thaw_round(struct supervisor_request rq);
/* Resumes the application and ends the current operation. */
void migrate_thawed(void);
/* Like migrate_thawed(), after CRIU was killed without cleaning up. */
void migrate_thaw_after_kill(void);
/*
 * migrate_set_watchdog() arms a watchdog that kills CRIU after `limit_ms` without progress; 0 disarms it.
 * Idle time counts only while CRIU holds the application, unless `gives_up` is set.
 */
#define MIGRATE_UNDO_MS 2000 /* watchdog limit during an abort */
void migrate_set_watchdog(unsigned int limit_ms, bool gives_up);
/* Describes the end of a CRIU that has exited without a result since the watchdog was last armed. */
const char *migrate_why_criu_ended(void);

/* ---- restore.c: target ---- */

/*
 * Starts CRIU, which does as much as it can without images. `pipes` has the stdio inodes recorded in the
 * images. An event reports when CRIU is waiting. `phase` is TARGET_STARTS, or TARGET_STARTS_WITH_IMAGES if
 * the images have arrived. `memory` is the memory stream, which the caller closes, or -1. Returns 0 or -errno.
 */
int migrate_prestart(const char *criu, json_t *pipes, enum migrate_phase phase, int memory);
/* Tells netd that the source may freeze the application. */
void migrate_report_restorer(void);
/* Rolls back the restore completely. */
void migrate_restore_undone(void);
/*
 * If `stays` is set, keeps the received data directories, because no other node has their contents.
 * Otherwise puts the previous ones back.
 */
void migrate_data_over(bool stays);

/* ---- orphan.c: target ---- */

/* These follow the worker's "held", whose `socket` is connected to CRIU, its "resuming", and its end. */
void migrate_orphan_watch(int socket);
void migrate_orphan_resuming(void);
void migrate_orphan_unwatch(void);
bool migrate_is_handed_over(void); /* true from "resuming" until the processes run */
/* Call if the worker is killed in TARGET_RESUMES. */
enum migrate_copy { COPY_NEVER_RAN, COPY_RUNS, COPY_MAY_HAVE_RUN };
enum migrate_copy migrate_orphan_settle(void);
/* Call right before killing the restored processes. If they never ran, they then send no FIN or RST. */
void migrate_silence_copy(void);

/* ---- criu_worker.c ---- */

/*
 * Entry points for worker_inside(). The order is a struct job_order.
 *
 * The workers are forked from a copy of the supervisor made when the namespaces were created, so they do
 * not see later changes to its variables.
 */
app_ns_fn migrate_dump_inside, migrate_round_inside, migrate_take_inside, migrate_restore_inside;

#endif
