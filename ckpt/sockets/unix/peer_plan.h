/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the names and peer credentials of the application's UNIX connections and listeners (peer_identity.h). CRIU
 * recreates each connection with socketpair() in one of the restored processes, while that process is root.
 *
 *   dump     The preloaded library (ckpt/preload/sockets/peers.c) saves the identity of each socket in PEERS_FILE.
 *   restore  The worker writes a plan with one job for each connection and listener, and marks their entries in
 *            the images (peer_marks.c). Each restored process then creates the connections that must report
 *            its PID, before it has any files. A temporary process does so for a PID that is not restored.
 *            When CRIU calls socketpair() with a mark, it receives the finished connection.
 *
 * The sockets of a job travel through its mailbox, a socket pair that the worker holds. Functions that return
 * int return 0 or -errno.
 */
#ifndef SSI_CKPT_PEER_PLAN_H
#define SSI_CKPT_PEER_PLAN_H

#include <string.h>
#include <sys/types.h>

#include "ckpt/error.h"
#include "ckpt/sockets/unix/peer_identity.h"
#include "userland/lib/proto/relay/streams.h"

#define PEERS_FILE	"peer-identities" /* a sequence of struct unix_peer_credentials */
#define PEER_NAMES_FILE "peer-names"	  /* an array of struct peer_names */
#define PEER_PLAN_FILE	"peer-plan"	  /* an array of struct peercred_restore_job */

/* A mark replaces the type of a connection's end, or the backlog of a listener. */
#define PEER_MARK_BIT	     (1 << 30)
#define PEER_MARK(job, end)  (PEER_MARK_BIT | (job) << 1 | (end))
#define PEER_MARK_END(mark)  ((mark) & 1)
#define PEER_MARK_JOB(mark)  (((mark) & ~PEER_MARK_BIT) >> 1)
#define PEER_IDENTITY_NOBODY UINT32_MAX

/* CRIU would leave both ends of a connection unnamed. */
struct peer_names {
	uint32_t inode;
	/* Those of the socket and of its peer, which may be closed. */
	struct peer_name {
		char path[STREAMS_NAME_MAX + 1]; /* begins with a NUL if the name is abstract or missing */
		uint8_t abstract_len;		 /* 0 unless it is abstract */
	} of[2];
};

static inline struct streams_name peer_name_abstract(const struct peer_name *name, int type)
{
	struct streams_name abstract = {.type = (uint32_t)type, .len = name->abstract_len};

	memcpy(abstract.text, name->path, abstract.len);
	return abstract;
}

enum peer_job_kind {
	PEER_LISTENER,	  /* see ckpt/preload/sockets/listeners.c */
	PEER_PAIR,	  /* both ends report the same identity */
	PEER_CLOSED_PAIR, /* the same, for a datagram socket whose other end is closed */
	PEER_CONNECTION,  /* the first actor listens, and the second connects and accepts */
};

struct peercred_restore_job {
	uint32_t kind;
	uint32_t inode;	  /* of the first socket, on the source */
	int32_t argument; /* the value that the mark replaces */
	int32_t worker, mailbox[2];
	int32_t tmpfs;		 /* the worker's fd of the file system in which the ends are bound */
	struct peer_names names; /* of the first socket; an alias may replace an abstract one */
	/* End i reports the identity of actor i. */
	struct peer_actor {
		uint32_t identity; /* offset in PEERS_FILE, or PEER_IDENTITY_NOBODY */
		int32_t pid;
		bool restored;	/* a restored process has this PID; false for the unused second actor */
		bool is_forked; /* the first actor, which is restored, creates the temporary process */
	} actor[2];
};

struct peercred_restore_plan {
	const struct peercred_restore_job *job;
	size_t n;
	const uint8_t *identities;
};

/* peer_marks.c. The worker calls this after all other changes to the images. */
int peercred_plan_build_from_images(const char *images, char error[CKPT_ERROR_MAX]);

/* ---- peer_plan.c, which also runs inside CRIU ---- */

/* Maps the files for the rest of the process's life. The plan is empty if there is no PEER_PLAN_FILE. */
int peercred_plan_mmap(struct peercred_restore_plan *plan, int images);
const struct unix_peer_credentials *peercred_plan_get_credentials(const struct peercred_restore_plan *plan,
								  const struct peer_actor *actor);
/* Returns true if the job needs a call from actor 0 or 1. */
bool peercred_job_needs_syscall_from_end(const struct peercred_restore_job *job, int actor);
/* Makes the calls of actor 0 or 1 in all jobs in which it has this PID. Actor 1 waits for actor 0. */
int peercred_plan_run_jobs_for_pid(const struct peercred_restore_plan *plan, int actor, pid_t pid,
				   bool restored);
/*
 * Creates a temporary process. If the PID is 0, or still in use after `wait_ms`, the child gets one from the worker's range, which
 * the application never uses. The second function takes the result of the first, and returns the negated exit status.
 */
pid_t peercred_fork_as(pid_t pid, int wait_ms);
int peercred_await_child(pid_t child);
/* These pass the socket of a PEER_LISTENER. The second returns the fd, or -EAGAIN if none was passed. */
int peercred_job_put_listener(const struct peercred_restore_job *job, int sock);
int peercred_job_take_listener(const struct peercred_restore_job *job);
/* Gives the first actor the socket to listen on. The worker does so if the accepted end has an abstract name. */
int peercred_job_put_bound_socket(const struct peercred_restore_job *job, int sock);
/* Takes the two ends of a finished job. */
int peercred_job_take_socket_pair(const struct peercred_restore_job *job, int ends[2]);

#endif
