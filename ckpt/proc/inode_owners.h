/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Maps socket and pipe inodes to the processes that hold them. One scan of the fds serves thousands of
 * lookups.
 */
#ifndef SSI_CKPT_HOLDERS_H
#define SSI_CKPT_HOLDERS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct holder {
	ino_t inode;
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
const struct holder *holders_among(struct holders *h, const pid_t *pids, ino_t inode);
/* Like holders_among(), but searches all other processes on this node. */
const struct holder *holders_besides(struct holders *h, const pid_t *pids, ino_t inode);
/* Reports whether processes other than `pids` have the pipe open for reading or writing. */
void holders_pipe(struct holders *h, const pid_t *pids, ino_t inode, bool *read, bool *write);
void holders_free(struct holders *h);

#endif
