/* SPDX-License-Identifier: GPL-2.0 */
/* Index from UNIX sockets to their peers. */
#ifndef SSI_CKPT_UNIX_PAIRS_H
#define SSI_CKPT_UNIX_PAIRS_H

#include <stddef.h>
#include <sys/types.h>

/* Starts as all zeros and is filled by the first lookup. The owner frees `list`. */
struct unix_pairs {
	struct unix_pair *list; /* sorted by inode */
	size_t n, size;		/* elements used, bytes allocated */
	bool known;
};

/* Returns the inode of the socket's peer, or 0 if it has none. */
ino_t unix_pairs_peer(struct unix_pairs *pairs, ino_t inode);

#endif
