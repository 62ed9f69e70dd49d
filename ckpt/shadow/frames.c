// SPDX-License-Identifier: GPL-2.0
#include "ckpt/shadow/frames.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"

struct link_frame *link_frame_new(struct link_header head, const void *payload)
{
	struct link_frame *f = must(malloc(sizeof(*f) + head.len));

	*f = (struct link_frame){.journal_at = -1, .head = head};
	if (payload)
		memcpy(f->payload, payload, head.len);
	return f;
}

const char *link_frame_text(const struct link_frame *f)
{
	return f->head.len && !f->payload[f->head.len - 1] ? f->payload : nullptr;
}

void link_queue_push(struct link_queue *q, struct link_frame *f)
{
	f->next = nullptr;
	*(q->first ? &q->last->next : &q->first) = f;
	q->last = f;
	q->bytes += f->head.len;
}

struct link_frame *link_queue_pop(struct link_queue *q)
{
	struct link_frame *f = q->first;

	q->first = f->next;
	q->bytes -= f->head.len;
	return f;
}

void link_queue_move(struct link_queue *to, struct link_queue *from)
{
	while (from->first)
		link_queue_push(to, link_queue_pop(from));
}

void link_queue_clear(struct link_queue *q)
{
	while (q->first)
		free(link_queue_pop(q));
}

void link_stream_set(struct link_stream *s, int fd)
{
	close_fd(&s->fd);
	free(s->partial);
	*s = (struct link_stream){.fd = fd};
}

int link_send(int fd, const void *data, size_t len, size_t *sent)
{
	while (*sent < len) {
		const ssize_t n =
			send(fd, (const char *)data + *sent, len - *sent, MSG_DONTWAIT | MSG_NOSIGNAL);

		if (n < 0)
			return errno == EAGAIN ? 0 : -EPIPE;
		*sent += (size_t)n;
	}
	*sent = 0;
	return 1;
}

int link_recv(int fd, void *data, size_t len, size_t *got)
{
	while (*got < len) {
		const ssize_t n = recv(fd, (char *)data + *got, len - *got, MSG_DONTWAIT);

		if (n <= 0)
			return n < 0 && errno == EAGAIN ? 0 : -EPIPE;
		*got += (size_t)n;
	}
	*got = 0;
	return 1;
}

int link_stream_read(struct link_stream *s, struct link_frame **out)
{
	int r;

	if (!s->partial) {
		r = link_recv(s->fd, &s->head, sizeof(s->head), &s->got);
		if (r <= 0)
			return r;
		if (s->head.len > LINK_PAYLOAD_MAX || s->head.channel >= CHANNELS)
			return -EPROTO;
		s->partial = link_frame_new(s->head, nullptr);
	}
	r = link_recv(s->fd, s->partial->payload, s->head.len, &s->got);
	if (r > 0)
		*out = take_ptr(s->partial);
	return r;
}

int link_stream_write(struct link_stream *s, const struct link_frame *f)
{
	return link_send(s->fd, (const char *)f + offsetof(struct link_frame, head),
			 sizeof(f->head) + f->head.len, &s->sent);
}
