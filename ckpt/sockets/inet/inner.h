/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A round of a shadow saves only the inner connections, of which the application has both ends. The other
 * connections keep receiving packets in the freeze, so no step may touch them or rely on their state.
 *
 * The worker lists the inner sockets once. The fast path, CRIU (preload/sockets/outer.c) and the supervisor then take
 * every other connection for one that has ended.
 */
#ifndef SSI_CKPT_INNER_H
#define SSI_CKPT_INNER_H

#include <stdlib.h>
#include <sys/types.h>

#include "ckpt/error.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/grow.h"

#define INNER_SOCKETS_FILE "inner-sockets" /* sorted ino_t; only the images of a round have this file */
#define SOCKET_IS_OUTER	   (1U << 31)	   /* in the flags of a struct open_socket */

struct ckpt_fd_list;

struct inode_set {
	ino_t *at;
	size_t n, size;
};

static inline void inode_set_add(struct inode_set *s, ino_t inode)
{
	s->at = (ino_t *)grow(s->at, &s->size, s->n * sizeof(inode), sizeof(inode));
	s->at[s->n++] = inode;
}

/* The set must be sorted. */
static inline bool inode_set_has(const struct inode_set *s, ino_t inode)
{
	return s->n && bsearch(&inode, s->at, s->n, sizeof(inode), compare_inodes);
}

/*
 * While this is on, scans of running processes omit all connections, which a round examines only in the freeze.
 * open_socket_is_plain() explains how a scan can harm the program.
 */
void inner_spare_connections(bool on);
/* Adds the inner UNIX sockets of the frozen processes to `inner`, and writes the file. Returns 0 or -errno. */
int inner_sockets_save(const pid_t *pids, struct inode_set *inner, const char *dir,
		       char error[CKPT_ERROR_MAX]);
/* Marks the outer connections in the list, and removes the state that cannot be read without consuming it. */
int inner_sockets_mark_others(struct ckpt_fd_list *all, const char *dir, char error[CKPT_ERROR_MAX]);

#endif
