/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Drives one CRIU run from one notification point to the next. At each point CRIU waits while the caller
 * does its own work.
 *
 *   criu_start_process()  starts CRIU; a restore proceeds as far as it can without images
 *   criu_run_until_notification()  lets CRIU continue to the given point
 *   criu_finish_or_roll_back()    lets CRIU finish, or makes it roll back
 *
 * Errors are negative errnos. When a step of CRIU or of the caller fails, skip the remaining points and
 * pass the error to criu_finish_or_roll_back().
 */
#ifndef SSI_CKPT_CRIU_H
#define SSI_CKPT_CRIU_H

#include <sys/types.h>

#include "ckpt/criu/criu_rpc.h"
#include "ckpt/job.h"

/* Notification points, by CRIU's names for them. */
#define CRIU_SET_UP	 "pre-dump"	   /* dump: CRIU is ready; the processes are untouched */
#define CRIU_ALL_STOPPED "query-ext-files" /* dump: the processes are frozen; nothing is written yet */
/* dump: the images are written; the processes are still frozen */
#define CRIU_WRITTEN "post-dump"
/* restore: the root process exists in its namespaces, and has no children or files yet */
#define CRIU_FORKED "setup-namespaces"
/* restore: the processes exist but are stopped; TCP is in repair mode */
#define CRIU_RESTORED  "post-restore"
#define CRIU_COULD_RUN "pre-resume"  /* restore: only resuming the processes remains */
#define CRIU_RUNS      "post-resume" /* restore: the processes run; CRIU is cleaning up */

/*
 * A symlink in the image directory. It holds the plugin's message if the plugin has killed the restored
 * processes before they ran. criu_run_until_notification(CRIU_COULD_RUN) and criu_finish_or_roll_back()
 * then return -ENOTRECOVERABLE.
 */
#define CRIU_FAILURE_LINK "plugin-failure"
#define CRIU_WORKERS_LINK \
	"worker-failure" /* also exists if that failure is of the kind KIND_WORKER_RESTORE */

/* If this variable is set, CRIU must join the mount namespace of PID 1 before it looks at the processes. */
#define CRIU_RETURNS_ENV "SSI_CRIU_RETURNS"
#define CRIU_REPEATS_ENV "SSI_CRIU_REPEATS" /* set in a restore if ckpt_job.repeats is */

/* If this variable is set in a restore, CRIU has the memory stream (memory/format/stream.h) as this fd. A dump
 * with workers has the socket to the tracker there. */
#define MEMORY_STREAM_ENV "SSI_MEMORY_STREAM"
#define MEMORY_STREAM_FD  8

#define CRIU_GHOST_LIMIT (1U << 30) /* bytes of a deleted file that a dump copies into the images */

struct criu_process {
	struct ckpt_job *job;	 /* borrowed */
	enum criu_req_type type; /* CRIU_DUMP, CRIU_SINGLE_PRE_DUMP or CRIU_RESTORE */
	pid_t pid;		 /* 0 if not started */
	pid_t root;		 /* restore, at CRIU_FORKED: the root process */
	int sock;		 /* RPC socket; hangs up when CRIU exits */
	int dir;		 /* image directory */
	int first_image;	 /* restore: FIFO on which CRIU awaits its first image; -1 once sent */
	bool waits;		 /* CRIU is waiting for our reply at a point */
	bool is_refused;	 /* CRIU has an untested version */
	bool touched;		 /* CRIU has been released from the first point */
};

/* Fails with -ENOTSUP if this CRIU is newer than the tested ones, unless the job or netd.conf allows it. */
int criu_start_process(struct criu_process *c, struct ckpt_job *j, enum criu_req_type type);
/* Fails with -ELIBACC at a point by which a hook should have run, and has not; see hooks.h. */
int criu_run_until_notification(struct criu_process *c, const char *point);
/*
 * Completes a restore in place of a killed worker that had reached CRIU_COULD_RUN. `sock` is a duplicate of
 * its socket. Returns 0 once the processes run.
 */
int criu_complete_orphaned_restore(int sock);
/* Gives CRIU real-time priority from now on, because its run time counts towards the freeze. */
void criu_set_realtime_priority(const struct criu_process *c);
/*
 * `err` is 0 or the error of the failed step. On error, restored processes are killed and dumped processes
 * resume. Returns 0 or -errno. If the caller's own step failed, the result is -ECANCELED and job->error is
 * left as it is. Otherwise job->error receives the errors from CRIU's log.
 */
int criu_finish_or_roll_back(struct criu_process *c, int err);

/* During a dump, CRIU maps its code and a stack for each thread into a process. */
static inline int64_t criu_parasite_size_kib(int64_t threads)
{
	return 256 + 32 * threads;
}

#endif
