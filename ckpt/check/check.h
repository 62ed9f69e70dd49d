/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interface between the parts of ckpt_check(), such as check.c, check_inet.c and check_files.c. */
#ifndef SSI_CKPT_CHECK_H
#define SSI_CKPT_CHECK_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "ckpt/proc/fds.h"
#include "ckpt/proc/files.h"
#include "ckpt/proc/inode_owners.h"
#include "ckpt/proc/peers.h"

struct check_pipe {
	dev_t dev;
	ino_t inode;
	bool readers, writers; /* the application holds the read or write end */
	bool named;
};

struct check {
	json_t *refusals;
	const pid_t *pids;
	pid_t root; /* root process of the images; ssi-init, its parent, may be omitted from them */
	const uint64_t *pipes;
	char *const *data;   /* data directories to migrate */
	ino_t *unix_sockets; /* inodes of the application's sockets */
	size_t n_unix, room_unix;
	struct check_pipe *pipe_ends;	    /* sorted by inode */
	size_t n_pipe_ends, room_pipe_ends; /* room is in bytes */
	ino_t *signers;			    /* sockets on this node that use TCP MD5 signatures */
	size_t n_signers, room_signers;	    /* room is in bytes */
	struct peers peers;		    /* all TCP and UDP sockets on this node */
	struct holders own, outside;	    /* processes that hold each socket and pipe */
	int sent; /* number of fds in unread SCM_RIGHTS messages; valid if sent_known */
	bool sent_known;
	bool ipc_host;
	/*
	 * Refusals that do not apply if ssi-streams can proxy the other end. If NULL, they go to
	 * `refusals`.
	 */
	json_t *parted;
	/* Loopback TCP connections that will be relayed (loopback.h). If NULL, they are refused. */
	json_t *follow;
};

/* Records a refusal. Pass -1 for no fd and "" for no path. */
void check_refuse(struct check *c, pid_t pid, int fd, const char *path, const char *reason,
		  const char *remedy);
void check_refuse_fd(struct check *c, const struct ckpt_fd *f, const char *reason, const char *remedy);

/*
 * check_inet.c. check_sockets() must be called first; with `keys` it also finds sockets that use MD5
 * signatures. `fd` is our duplicate of the socket.
 */
int check_sockets(struct check *c, bool keys);
void check_inet(struct check *c, const struct ckpt_fd *f, int fd);
/*
 * sockets.c. Returns true if both sides have closed a TCP connection that still has unread data. CRIU would
 * restore an empty socket. A connection that was reset does not count, because TCP does not guarantee
 * delivery of its data.
 */
bool check_closed_with_unread(int fd);
/*
 * Caches the connection list for ckpt_connections(). `node` holds the node's sockets, or is NULL to query
 * the kernel. Returns 0 or -errno.
 */
int check_connections(const struct peers *node);

/*
 * multicast.c; call groups_read() first. `fd` is our duplicate of a non-TCP socket. check_add_groups() adds
 * the interfaces that the socket needs to a ckpt_files() list.
 */
void check_multicast(struct check *c, const struct ckpt_fd *f, int fd);
void check_add_groups(json_t *files, int fd);

/*
 * locks.c. check_lease() refuses an fd with a lease. check_add_locks() adds the fd's locks to `file`, an
 * entry of ckpt_files(), or NULL if the file is not listed.
 */
void check_lease(struct check *c, const struct ckpt_fd *f);
void check_add_locks(json_t *file, const struct ckpt_fd *f);

/* watches.c. Calls fn for each directory that the inotify fd watches. The path ends with a slash. */
void check_watched(const struct ckpt_fd *f, void (*fn)(void *arg, const char *dir), void *arg);

/* check_namespaces.c */
void check_namespaces(struct check *c, pid_t pid);

/* mounts.c */
void check_own_mounts(struct check *c);

/* Sets the "with" field of the last entry in `parted` to the name of the peer. */
void check_set_peer_name(struct check *c, const char *who);

/* check_peers.c. Call it after all the application's sockets have been collected. */
void check_peers(struct check *c);
/* Formats a process for messages, for example "redis-server (pid 12)". */
void check_name_process(pid_t pid, char *out, size_t size);
/*
 * Returns true if this pipe or connection end is in an SCM_RIGHTS message that the application has not
 * read. It then migrates with the application.
 */
bool check_in_flight(struct check *c, ino_t inode);
/* Adds the loopback UDP services that the processes send to, for ckpt_files(). */
void check_services(json_t *files, const pid_t *pids);

/* check_family.c */
void check_process_tree(struct check *c);

/* check_limits.c */
void check_limits(struct check *c, pid_t pid);
void check_many_pipes(struct check *c); /* needs pipe_ends */

/*
 * check_shared.c. check_is_zombie() returns true for a zombie, which shares nothing but compares equal to other
 * zombies in kcmp().
 */
void check_shared(struct check *c);
bool check_is_zombie(pid_t pid);

/*
 * check_files.c. check_stat_inside() resolves `path` in the process's root. check_watches() returns true if
 * an inotify fd has watches that CRIU cannot reopen.
 */
int check_stat_inside(pid_t pid, const char *path, struct stat *st);
bool check_watches(const struct ckpt_fd *f);
/*
 * check_is_sqlite() returns true for an SQLite database that is open for writing. check_database() refuses
 * one that is in a data directory.
 */
bool check_is_sqlite(const struct ckpt_fd *f);
void check_database(struct check *c, const struct ckpt_fd *f);
/* Refuses mounts below the data directories. */
void check_mounts(struct check *c, pid_t pid, char *const *data);
/* If `path` is an absolute path ending in " (deleted)", strips that suffix and returns true. */
bool check_cut_deleted(char *path);
/* Returns true if `path` is one of `dirs` or is below one. */
bool check_in_data_dirs(char *const *dirs, const char *path);

/* links.c. check_link() checks a single file; `arg` is the struct check. */
void check_links(struct check *c);
void check_link(void *arg, const struct ckpt_file *f);

#endif
