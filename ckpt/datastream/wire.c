// SPDX-License-Identifier: GPL-2.0
/* Buffers the sender's records. Replies are read whenever the stream is written, so neither end can block the other. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "ckpt/datastream/sender.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/write_all.h"

static int broken(struct data_stream_sender *s, const char *how)
{
	if (!*s->error)
		snprintf(s->error, sizeof(s->error), "the stream of the data directories %s", how);
	return -ECONNRESET;
}

static void on_need(struct data_sender_dir_state *d, const struct data_stream_record_header *h,
		    const char *payload)
{
	uint64_t tag;

	memcpy(&tag, payload, sizeof(tag));
	index_for_each(l, &d->tree.by_handle, tag) {
		file_tree_mark_byte_range_changed(&d->tree, link_owner(l, struct file_tree_inode, by_handle),
						  h->a, h->a + h->b);
	}
	d->sender->needed = true;
}

static int on_reply(struct data_stream_sender *s, const struct data_stream_record_header *h,
		    const char *payload)
{
	if (h->type == RECORD_DONE && s->awaited) {
		s->awaited--;
	} else if (h->type == RECORD_OLD && h->dir < s->n) {
		s->dirs[h->dir].has_old = true;
	} else if (h->type == RECORD_NEED && h->dir < s->n && h->len == sizeof(uint64_t)) {
		on_need(&s->dirs[h->dir], h, payload);
	} else {
		if (h->type == RECORD_ERROR)
			snprintf(s->error, sizeof(s->error), "%.*s", (int)h->len, payload);
		return broken(s, "has a malformed reply");
	}
	return 0;
}

static int read_replies(struct data_stream_sender *s)
{
	const ssize_t n = recv(s->stream, s->in + s->in_len, sizeof(s->in) - s->in_len, MSG_DONTWAIT);
	struct data_stream_record_header h;
	size_t at = 0;
	int err = 0;

	if (n <= 0)
		return n < 0 && errno == EAGAIN ? 0 : broken(s, "was interrupted");
	s->in_len += (size_t)n;
	for (; !err && s->in_len - at >= sizeof(h); at += sizeof(h) + h.len) {
		memcpy(&h, s->in + at, sizeof(h));
		if (h.len > CKPT_ERROR_MAX)
			return broken(s, "has a malformed reply");
		if (s->in_len - at - sizeof(h) < h.len)
			break;
		err = on_reply(s, &h, s->in + at + sizeof(h));
	}
	s->in_len -= at;
	memmove(s->in, s->in + at, s->in_len);
	return err;
}

static int transmit(struct data_stream_sender *s, const char *bytes, size_t len)
{
	size_t done = 0;
	int err = 0;

	while (!err && (done < len || s->awaited)) {
		struct pollfd p = {s->stream, (short)(POLLIN | (done < len ? POLLOUT : 0)), 0};
		ssize_t n = 0;

		poll(&p, 1, DATA_COLLECT_MS);
		if (p.revents & ~POLLOUT)
			err = read_replies(s);
		if (!err && p.revents & POLLOUT)
			n = send(s->stream, bytes + done, len - done, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (n < 0 && errno != EAGAIN)
			err = read_replies(s) ?: broken(s, "was interrupted");
		done += n > 0 ? (size_t)n : 0;
		s->sent += n > 0 ? (size_t)n : 0;
		data_sender_poll_changes_and_report_progress(s);
	}
	return err;
}

int data_stream_flush(struct data_stream_sender *s)
{
	int err = 0;

	if (s->holds) {
		s->held = grow(s->held, &s->held_size, s->held_len, s->out_len + 1);
		memcpy(s->held + s->held_len, s->out, s->out_len);
		s->held_len += s->out_len;
	} else {
		err = (s->held_len ? transmit(s, s->held, s->held_len) : 0)
			      ?: transmit(s, s->out, s->out_len);
		s->held_len = 0;
	}
	s->out_len = 0;
	return err;
}

/* Checksums are small, but the receiver should compute its own at the same time as the sender. */
char *data_stream_reserve_payload_buffer(struct data_stream_sender *s)
{
	if (s->out_len >= RECORD_CHUNK / 16 && data_stream_flush(s) < 0)
		return nullptr;
	return s->out + s->out_len + sizeof(struct data_stream_record_header);
}

void data_stream_finish_reserved_record(struct data_stream_sender *s, struct data_stream_record_header head)
{
	memcpy(s->out + s->out_len, &head, sizeof(head));
	s->out_len += sizeof(head) + head.len;
	s->unconfirmed = true;
}

int data_stream_write_record(struct data_stream_sender *s, struct data_stream_record_header head,
			     const void *payload)
{
	char *space = data_stream_reserve_payload_buffer(s);

	if (!space)
		return -ECONNRESET;
	if (head.len)
		memcpy(space, payload, head.len);
	data_stream_finish_reserved_record(s, head);
	return 0;
}

int data_stream_send_and_await_ack(struct data_stream_sender *s, struct data_stream_record_header head,
				   const void *payload)
{
	const int err = data_stream_write_record(s, head, payload);

	s->awaited += !s->source.one_way;
	s->unconfirmed = false;
	return err ?: data_stream_flush(s);
}

int data_stream_write_end(int fd)
{
	const struct data_stream_record_header end = {.type = RECORD_END};

	return write_all(fd, &end, sizeof(end));
}
