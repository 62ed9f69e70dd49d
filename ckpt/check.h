/* SPDX-License-Identifier: GPL-2.0 */
/* What the parts of ckpt_check() share: check.c, check_inet.c, check_files.c. */
#ifndef SSI_CKPT_CHECK_H
#define SSI_CKPT_CHECK_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "ckpt/fds.h"
#include "ckpt/files.h"
#include "ckpt/holders.h"
#include "ckpt/peers.h"

struct check_pipe {
	dev_t dev;
	ino_t inode;
	bool readers, writers; /* among the application's processes */
	bool named;
};

struct check {
	json_t *refusals;
	const pid_t *pids;
	pid_t root; /* the first that is in an image; ssi-init, which is the first of all, may be in none */
	const uint64_t *pipes;
	char *const *data;   /* directories that go along */
	ino_t *unix_sockets; /* of the application */
	size_t n_unix, room_unix;
	struct check_pipe *pipe_ends;	    /* by inode */
	size_t n_pipe_ends, room_pipe_ends; /* room: bytes */
	ino_t *signers;			    /* of this node: TCP with MD5 signatures */
	size_t n_signers, room_signers;	    /* room: bytes */
	struct peers peers;		    /* sockets of this node */
	struct holders own, outside;	    /* who has which sockets and pipes */
	int sent; /* descriptors in messages that they have not read; 0: not counted, or none */
	bool sent_known;
	bool ipc_host;
	json_t *parted; /* refusals that hold only where ssi-streams cannot stand in for the other end; NULL: they all do */
	json_t *follow; /* what of these is TCP over the loopback: see loopback.h. NULL: it is refused */
};

/* fd -1: none; path "": none. */
void check_refuse(struct check *c, pid_t pid, int fd, const char *path, const char *reason,
		  const char *remedy);
void check_refuse_fd(struct check *c, const struct ckpt_fd *f, const char *reason, const char *remedy);

/* check_inet.c; `fd`: ours. sockets: before the others; keys: also who signs. */
int check_sockets(struct check *c, bool keys);
void check_inet(struct check *c, const struct ckpt_fd *f, int fd);
/*
 * sockets.c: both sides of a TCP connection have closed, and the program has not read all. CRIU restores an empty socket. (What
 * was reset is no loss: nobody answers for it.)
 */
bool check_unread_end(int fd);
/* ... which connections ckpt_connections() looks for. node: its sockets, NULL: not known. 0 or -errno. */
int check_connections(const struct peers *node);

/* groups.c, after groups_read(); fd: ours, of a socket that is none of TCP. add: the interfaces that it needs, as ckpt_files() has them */
void check_multicast(struct check *c, const struct ckpt_fd *f, int fd);
void check_add_groups(json_t *files, int fd);

/* locks.c; lease: is there one? add_locks: to a file of ckpt_files(), those that this fd has on it; NULL: it is not listed. */
void check_lease(struct check *c, const struct ckpt_fd *f);
void check_add_locks(json_t *file, const struct ckpt_fd *f);

/* watches.c; calls fn for each directory that this inotify fd watches, with a slash at its end */
void check_watched(const struct ckpt_fd *f, void (*fn)(void *arg, const char *dir), void *arg);

/* check_spaces.c */
void check_spaces(struct check *c, pid_t pid);

/* mounts.c */
void check_own_mounts(struct check *c);

/* The last entry of `parted` gets its field "with": who is at the other end. */
void check_name_parted(struct check *c, const char *who);

/* check_peers.c; after all of the application's sockets are known */
void check_peers(struct check *c);
/* As people know it: "redis-server (pid 12)". */
void check_name_process(pid_t pid, char *out, size_t size);
/* Is this end of a pipe or connection in a message (SCM_RIGHTS) that one of them has not read? It goes along. */
bool check_on_its_way(struct check *c, ino_t inode);
/* What they send datagrams to on the loopback, for ckpt_files(). */
void check_services(json_t *files, const pid_t *pids);

/* check_family.c */
void check_family(struct check *c);

/* check_limits.c */
void check_limits(struct check *c, pid_t pid);
void check_many_pipes(struct check *c); /* when pipe_ends is there */

/* check_shared.c; ended: it is only not waited for yet, has nothing to share, and compares equal with others */
void check_shared(struct check *c);
bool check_ended(pid_t pid);

/* check_files.c; stat_inside: what this process calls so. watches: does an inotify fd have some that CRIU cannot find? */
int check_stat_inside(pid_t pid, const char *path, struct stat *st);
bool check_watches(const struct ckpt_fd *f);
/* Is it a database of SQLite that is written? database: ... in a directory that goes along. */
bool check_is_sqlite(const struct ckpt_fd *f);
void check_database(struct check *c, const struct ckpt_fd *f);
/* What is mounted below the directories that go along. */
void check_mounts(struct check *c, pid_t pid, char *const *data);
/* Is the name "PATH (deleted)", of a file and not of memory? Cuts the word off. */
bool check_cut_deleted(char *path);
/* Is it, or is it in, one of the directories that go along? */
bool check_travels(char *const *dirs, const char *path);

/* links.c; link: one of them, `arg` is the struct check */
void check_links(struct check *c);
void check_link(void *arg, const struct ckpt_file *f);

#endif
