/* SPDX-License-Identifier: GPL-2.0 */
/* The state of a check before a migration, and the functions that record its refusals and notes. */
#ifndef SSI_CKPT_REFUSAL_H
#define SSI_CKPT_REFUSAL_H

#include <jansson.h>
#include <stdint.h>

#include "ckpt/proc/fds.h"
#include "ckpt/proc/files.h"
#include "ckpt/proc/inode_owners.h"
#include "ckpt/proc/peers.h"
#include "ckpt/proc/unix_pairs.h"
#include "userland/lib/util/json/error_kind.h"

struct migration_check_pipe_ends {
	dev_t dev;
	ino_t inode;
	bool readers, writers; /* the application holds the read or write end */
	bool named;
};

struct migration_check {
	json_t *refusals;
	json_t *notes; /* NULL if the caller does not report notes */
	const pid_t *pids;
	pid_t root; /* root process of the images; ssi-init, its parent, may be omitted from them */
	const uint64_t *pipes;
	char *const *data;   /* data directories to migrate */
	ino_t *unix_sockets; /* inodes of the application's sockets */
	size_t n_unix, room_unix;
	struct migration_check_pipe_ends *pipe_ends; /* sorted by inode */
	size_t n_pipe_ends, room_pipe_ends;	     /* room is in bytes */
	ino_t *signers;				     /* sockets on this node that use TCP MD5 signatures */
	size_t n_signers, room_signers;		     /* room is in bytes */
	struct inet_socket_table peers;		     /* all TCP and UDP sockets on this node */
	struct unix_pairs pairs;		     /* all connected UNIX sockets on this node */
	struct holders own, outside;		     /* processes that hold each socket and pipe */
	int sent; /* number of fds in unread SCM_RIGHTS messages; valid if sent_known */
	bool sent_known;
	bool ipc_host;
	bool shadow;	      /* the check is for a shadow, which saves no connection to another program */
	json_t *no_databases; /* the cache of check_file_identity() */
	/*
	 * Refusals that do not apply if ssi-streams can proxy the other end. If NULL, they go to
	 * `refusals`.
	 */
	json_t *split_conns;
	/* Loopback TCP connections that will be relayed (loopback.h). If NULL, they are refused. */
	json_t *follow;
};

/*
 * Records a blocker in c->refusals, or a loss or a cost in c->notes. netd refuses the operation for a loss that
 * was not accepted. Pass -1 for no fd and "" for no path.
 */
void migration_check_add(struct migration_check *c, enum error_kind kind, pid_t pid, int fd, const char *path,
			 const char *reason, const char *remedy);
void migration_check_add_fd(struct migration_check *c, enum error_kind kind, const struct ckpt_process_fd *f,
			    const char *reason, const char *remedy);

#endif
