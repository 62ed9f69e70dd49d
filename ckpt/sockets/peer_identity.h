/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The identity that a UNIX socket reports for its peer in SO_PEERCRED and SO_PEERGROUPS. The kernel copies it
 * from the caller of socketpair(), listen() or connect(), so it is restored by repeating that call with the
 * same IDs. These functions also run inside CRIU, and use only libc.
 */
#ifndef SSI_CKPT_PEER_IDENTITY_H
#define SSI_CKPT_PEER_IDENTITY_H

#include <stddef.h>
#include <stdint.h>

struct peer_identity {
	uint32_t inode; /* of the socket that reports this identity, on the source */
	int32_t pid;	/* in the reader's PID namespace, or 0 */
	uint32_t uid, gid;
	uint32_t n_groups;
	uint32_t groups[];
};

/* Replaces a missing identity, which cannot be recreated and must not become root's. */
extern const struct peer_identity peer_nobody;

static inline size_t peer_identity_size(const struct peer_identity *id)
{
	return sizeof(*id) + id->n_groups * sizeof(*id->groups);
}

/* Returns NULL if out of memory. The caller frees the result. A listener reports its own identity. */
struct peer_identity *peer_identity_read(int sock);
/* Returns the identity at the start of `data`, which must be aligned, or NULL if it is incomplete. */
const struct peer_identity *peer_identity_parse(const void *data, size_t size);
/*
 * Calls fn with the identity's effective IDs and groups. The caller is root, and keeps root's access to
 * files. Returns the result of fn, or -errno.
 */
int peer_identity_call(const struct peer_identity *id, int (*fn)(void *arg), void *arg);

#endif
