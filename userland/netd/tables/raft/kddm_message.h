/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Encoding and decoding of Raft messages, without I/O. The wire format is that of libraft's own transport,
 * so nodes that still use that transport remain compatible.
 *
 *	preamble	u64: type, 0, version, 0, 0, 0, 0, 0; u64: length of the head
 *	head		type-specific, see kddm_message.c
 *	payload		the entries' data, concatenated, or the snapshot data
 *
 * The byte order is little endian. Versions, sizes, counts, flags, padding and configurations are fully
 * validated. Terms and indices that no log can have are rejected, because libraft would abort on them. All
 * other checks are left to libraft.
 */
#ifndef SSI_KDDM_MESSAGE_H
#define SSI_KDDM_MESSAGE_H

#include <raft.h>
#include <stddef.h>
#include <stdint.h>

#include "userland/netd/tables/engine/kddm_op.h"

#define KDDM_MESSAGE_PREAMBLE	 16
#define KDDM_MESSAGE_HEAD_MAX	 65536
#define KDDM_MESSAGE_PAYLOAD_MAX (512u << 20)

/*
 * Append the preamble, head and payload. Returns false, and appends nothing, if the message exceeds the
 * limits.
 */
bool kddm_message_encode(struct kddm_buf *out, const struct raft_message *m);

/* Reassembles the messages of one connection from chunks of any size. */
struct kddm_message_reader {
	struct kddm_buf head; /* preamble and head received so far */
	size_t whole;	      /* total length of both; 0: not known yet */
	char *payload;	      /* from raft_malloc(); grows with the data received, not the announced size */
	size_t payload_len, have, room;
	struct raft_message message; /* header fields are valid once `whole` bytes have arrived */
};
/*
 * Receives a message (borrowed) in which server_id and server_address are not set. The callee owns the
 * entries and their single batch, or the configuration and data, as libraft's receive callback expects.
 * Return false to stop reading; the reader may then have been freed.
 */
typedef bool kddm_message_fn(void *arg, struct raft_message *m);
/* Returns 0, or -EPROTO if the stream is invalid and cannot be parsed further. */
int kddm_message_read(struct kddm_message_reader *r, const void *data, size_t len, kddm_message_fn *take,
		      void *arg);
/* Returns true if a message is partially received. */
static inline bool kddm_message_is_begun(const struct kddm_message_reader *r)
{
	return r->head.len > 0;
}
void kddm_message_reader_free(struct kddm_message_reader *r);
/* Free the contents of a received message that is not passed to libraft. */
void kddm_message_clear(struct raft_message *m);

#endif
