/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Maps socket and pipe inodes to the processes that hold them. One scan of the fds serves thousands of
 * lookups.
 */
#ifndef SSI_CKPT_HOLDERS_H
#define SSI_CKPT_HOLDERS_H

#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

/* An inode number is unique only within its file system, and a named pipe can be on any. */
struct held_inode {
	dev_t device; /* 0 for a socket, because the socket tables show no device */
	ino_t number;
};

static inline struct held_inode held_socket(ino_t inode)
{
	return (struct held_inode){.number = inode};
}

static inline struct held_inode held_pipe(const struct stat *st)
{
	return (struct held_inode){st->st_dev, st->st_ino};
}

struct holder {
	struct held_inode inode;
	pid_t pid;
	int fd;
};

/* Zero-initialise before use. The first lookup fills it in. */
struct holders {
	struct holder *at; /* sorted by inode */
	size_t n, size;	   /* elements used, bytes allocated */
	bool known;
};

/*
 * Returns the first process in the 0-terminated list `pids` that holds the inode, or NULL. The first call
 * scans the processes.
 */
const struct holder *holders_among(struct holders *h, const pid_t *pids, struct held_inode inode);
/* Like holders_among(), but searches all other processes on this node. */
const struct holder *holders_besides(struct holders *h, const pid_t *pids, struct held_inode inode);
/* Like holders_besides(), but ignores the caller too. Returns the PID, or 0. */
pid_t holders_other_process(struct holders *h, const pid_t *pids, struct held_inode inode);
/* Reports whether processes other than `pids` have the pipe open for reading or writing. */
void holders_pipe(struct holders *h, const pid_t *pids, struct held_inode inode, bool *read, bool *write);
void holders_free(struct holders *h);

#endif
