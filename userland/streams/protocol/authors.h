/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remembers which user has written each part of a flow, for readers with SO_PASSCRED. The author of the newest data is kept
 * separately, so a list is empty unless the author has changed recently. A list is already serialized. This code does no I/O.
 */
#ifndef SSI_STREAMS_AUTHORS_H
#define SSI_STREAMS_AUTHORS_H

#include "userland/streams/protocol/flow.h"

struct user {
	uint32_t uid, gid;
};

/* A part of a flow. */
struct authored {
	const struct bytes *data, *authors;
	uint64_t base; /* the sequence number of `data` */
	struct user newest;
	bool messages;
	uint64_t urgent; /* as in struct flow_out */
};

/* Make `next` the author of the data from sequence number `at` on. */
void authors_change(struct bytes *list, struct user *newest, uint64_t at, struct user next);
/* Forget the data before `upto`. */
void authors_drop(struct bytes *list, uint64_t upto);
/* Return the author of the byte `at`, and reduce *len so that no later byte has another one. */
struct user authors_find(const struct bytes *list, struct user newest, uint64_t at, size_t *len);

#endif
