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

struct unix_peer_credentials {
	uint32_t inode; /* of the socket that reports this identity, on the source */
	int32_t pid;	/* in the reader's PID namespace, or 0 */
	uint32_t uid, gid;
	uint32_t n_groups;
	uint32_t groups[];
};

/* Replaces a missing identity, which cannot be recreated and must not become root's. */
extern const struct unix_peer_credentials peer_nobody;

static inline size_t peercred_record_size(const struct unix_peer_credentials *id)
{
	return sizeof(*id) + id->n_groups * sizeof(*id->groups);
}

/* Returns NULL if out of memory. The caller frees the result. A listener reports its own identity. */
struct unix_peer_credentials *peercred_read_from_socket(int sock);
/* Returns the identity at the start of `data`, which must be aligned, or NULL if it is incomplete. */
const struct unix_peer_credentials *peercred_parse(const void *data, size_t size);
/* Does the same for data that is not aligned. The caller frees the result. */
struct unix_peer_credentials *peercred_copy(const void *data, size_t size);
/* Compares all but the inodes. */
bool peercred_equals(const struct unix_peer_credentials *a, const struct unix_peer_credentials *b);
/* Returns true if the process now has the identity's effective IDs and groups. */
bool peercred_is_of_process(const struct unix_peer_credentials *id, int32_t pid);
/*
 * Calls fn with the identity's effective IDs and groups. The caller is root, and keeps root's access to
 * files. Returns the result of fn, or -errno.
 */
int peercred_run_with_credentials(const struct unix_peer_credentials *id, int (*fn)(void *arg), void *arg);

#endif
