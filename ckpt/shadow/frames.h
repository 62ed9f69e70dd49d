/* SPDX-License-Identifier: GPL-2.0 */
/* The frames of the link, in the byte order of the nodes, with their queues and their non-blocking I/O. */
#ifndef SSI_SHADOW_FRAMES_H
#define SSI_SHADOW_FRAMES_H

#include <stddef.h>

#include "ckpt/shadow/link.h"

#define LINK_PAYLOAD_MAX (256 << 10)

enum link_frame_type {
	/* From the outbox. */
	LINK_HELLO =
		1,    /* begins a stream; value: the ID of the epoch; payload: its description, with a NUL */
	LINK_CHANGES, /* bytes that the channel's receiver gets after the commit */
	LINK_ENDING,  /* bytes that it gets only in a takeover; each round replaces them */
	LINK_COMMIT,  /* value: a time on the inbox's clock that is not later than the freeze */
	/* From the inbox. */
	LINK_ACK, /* value: the frames of the epoch so far, without the hellos; payload: struct link_ack */
	LINK_REFUSAL, /* value: an errno; payload: why the inbox takes no more of this stream, with a NUL */
	/* From the outbox; see delta.h. */
	LINK_REPEAT, /* value: a position in the images of the previous round; payload: a uint32_t length */
	/* From the outbox, instead of a commit: the round is the dump of a migration, and ends the epoch. */
	LINK_HAND_OVER,
};

struct link_ack {
	uint64_t rounds; /* of the epoch, that the receivers have */
	int64_t boot_ms; /* the inbox's clock */
};

struct link_header {
	uint16_t type, channel;
	uint32_t len;
	uint64_t value;
};

struct link_frame {
	struct link_frame *next;
	int64_t journal_at; /* the offset of a payload that is in the inbox's journal instead, or -1 */
	struct link_header head;
	char payload[];
};

struct link_queue {
	struct link_frame *first, *last;
	uint64_t bytes;
};

struct link_stream {
	int fd;
	struct link_header head;
	struct link_frame *partial;
	size_t got, sent; /* of the frames that are under way */
};

/* `payload` may be NULL, and is then left to the caller. */
struct link_frame *link_frame_new(struct link_header head, const void *payload);
/* Returns NULL unless the payload ends with a NUL. */
const char *link_frame_text(const struct link_frame *f);

void link_queue_push(struct link_queue *q, struct link_frame *f);
struct link_frame *link_queue_pop(struct link_queue *q);
void link_queue_move(struct link_queue *to, struct link_queue *from);
void link_queue_clear(struct link_queue *q);

/* Closes the previous stream. `fd` may be -1. */
void link_stream_set(struct link_stream *s, int fd);
/* These return 1 when they are complete, 0 if they must be repeated later, or -errno. */
int link_stream_read(struct link_stream *s, struct link_frame **out);
int link_stream_write(struct link_stream *s, const struct link_frame *f);
int link_send(int fd, const void *data, size_t len, size_t *sent);
int link_recv(int fd, void *data, size_t len, size_t *got);

#endif
