/* SPDX-License-Identifier: GPL-2.0 */
/* The record of one connection, and its encoding for peers and checkpoints. */
#ifndef SSI_CONNSTATE_RECORD_H
#define SSI_CONNSTATE_RECORD_H

#include "userland/lib/util/vector.h"
#include "userland/netd/system/net/conntrack.h"

enum connstate_kind : uint8_t {
	CONNSTATE_TRACKED, /* `entry` is the source's */
	CONNSTATE_ASSUMED, /* `entry` is derived from the socket, and must not replace another one */
	CONNSTATE_ECN,	   /* `entry` only identifies the socket */
	CONNSTATE_ACCURATE_ECN,
	CONNSTATE_KINDS,
};

struct connstate_record {
	struct conntrack_entry entry;
	enum connstate_kind kind;
	uint8_t sends; /* the enum conntrack_direction in which the application sends */
	uint8_t pad[2];
};

struct connstate_records {
	struct connstate_record *at;
	size_t n, size; /* see vector.h */
};

/* Returns the addresses of the socket, of which the local ones are the source. NAT does not affect them. */
static inline const struct conntrack_tuple *connstate_socket_tuple(const struct connstate_record *r)
{
	return &r->entry.tuple[r->sends];
}

static inline bool connstate_has_entry(const struct connstate_record *r)
{
	return r->kind == CONNSTATE_TRACKED || r->kind == CONNSTATE_ASSUMED;
}

/*
 * Consecutive records differ little. Each is therefore encoded as a 64-bit mask of the 32-bit words that differ from the
 * previous record, followed by those words, in the byte order of the node. The caller frees the result.
 */
uint8_t *connstate_encode(const struct connstate_record *records, size_t n, size_t *len);
/* Appends to `records`. Returns 0, or -EBADMSG after the last valid record. */
int connstate_decode(struct connstate_records *records, const uint8_t *data, size_t len);

#endif
