// SPDX-License-Identifier: GPL-2.0
/* Frames over TLS or a socket pair; see channel.h. */
#include "userland/tools/exec/channel.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/util/grow.h"

#define LENGTH_BITS 24

void buffer_add(struct buffer *b, const void *data, size_t len)
{
	size_t start = (size_t)(b->data - b->base);

	if (!len)
		return;
	if (start > b->len) {
		memcpy(b->base, b->data, b->len);
		start = 0;
	}
	b->base = grow(b->base, &b->size, start + b->len, len);
	b->data = b->base + start;
	memcpy(b->data + b->len, data, len);
	b->len += len;
}

void buffer_drop(struct buffer *b, size_t len)
{
	b->data += len;
	b->len -= len;
}

void buffer_free(struct buffer *b)
{
	free(b->base);
	*b = (struct buffer){0};
}

/* ---- setup ---- */

static int begin_tls(struct channel *c)
{
	const int off = 0;

	/* netd's limit would end the connection while the peer is merely suspended. */
	setsockopt(c->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &off, sizeof(off));
	if (tls_begin(&c->tls, c->fd, c->handed.client, "exec", c->handed.secret) < 0)
		return -ENOMEM;
	c->handshaking = c->tls.want_write = true;
	return 0;
}

int channel_open(struct channel *c, int fd)
{
	int type = 0;
	socklen_t len = sizeof(type);

	*c = (struct channel){.fd = -1};
	if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) < 0)
		return -errno;
	if (type == SOCK_SEQPACKET && (fd = handed_open(&c->handed, fd)) < 0)
		return fd;
	c->fd = fd;
	fcntl(fd, F_SETFL, O_NONBLOCK);
	return type == SOCK_SEQPACKET ? begin_tls(c) : 0;
}

void channel_close(struct channel *c)
{
	SSL_free(c->tls.ssl);
	if (c->fd >= 0)
		close(c->fd);
	buffer_free(&c->in);
	buffer_free(&c->out);
	*c = (struct channel){.fd = -1};
}

/* ---- frames ---- */

void channel_send(struct channel *c, enum frame_type type, const void *data, size_t len)
{
	uint32_t header = htole32((uint32_t)type << LENGTH_BITS | (uint32_t)len);

	if (c->fd < 0)
		return;
	buffer_add(&c->out, &header, sizeof(header));
	buffer_add(&c->out, data, len);
	if (type <= FRAME_STDERR)
		c->unacknowledged += len;
}

void channel_send_number(struct channel *c, enum frame_type type, uint32_t number)
{
	number = htole32(number);
	channel_send(c, type, &number, sizeof(number));
}

bool channel_has_room(const struct channel *c)
{
	return c->unacknowledged < CHANNEL_WINDOW;
}

short channel_events(const struct channel *c)
{
	return POLLIN | ((c->handshaking ? c->tls.want_write : c->out.len > 0) ? POLLOUT : 0);
}

static uint32_t number_at(const char *data)
{
	uint32_t number;

	memcpy(&number, data, sizeof(number));
	return le32toh(number);
}

static void dispatch(struct channel *c, void (*fn)(void *arg, const struct frame *f), void *arg)
{
	while (c->in.len >= sizeof(uint32_t)) {
		uint32_t header = number_at(c->in.data);
		struct frame f = {.type = header >> LENGTH_BITS,
				  .data = c->in.data + sizeof(header),
				  .len = header & ((1 << LENGTH_BITS) - 1)};

		if (c->in.len < sizeof(header) + f.len)
			return;
		if (f.len == sizeof(f.number))
			f.number = number_at(f.data);
		if (f.type == FRAME_ACK && f.number <= c->unacknowledged)
			c->unacknowledged -= f.number;
		fn(arg, &f);
		buffer_drop(&c->in, sizeof(header) + f.len);
	}
}

static ssize_t or_errno(ssize_t n)
{
	return n < 0 ? -errno : n;
}

int channel_pump(struct channel *c, void (*fn)(void *arg, const struct frame *f), void *arg)
{
	char chunk[CHANNEL_CHUNK];
	ssize_t n;

	if (c->handshaking && (n = tls_handshake(&c->tls)) != 1)
		return n == -EAGAIN ? 0 : (int)n ?: -EPIPE;
	c->handshaking = false;
	/* The window bounds this loop, because acknowledgements are sent only after it. */
	while ((n = c->tls.ssl ? tls_read(&c->tls, chunk, sizeof(chunk))
			       : or_errno(read(c->fd, chunk, sizeof(chunk)))) > 0) {
		buffer_add(&c->in, chunk, (size_t)n);
		dispatch(c, fn, arg);
	}
	if (n != -EAGAIN)
		return (int)n ?: -EPIPE;
	while (c->out.len) {
		n = c->tls.ssl ? tls_write(&c->tls, c->out.data, c->out.len)
			       : or_errno(write(c->fd, c->out.data, c->out.len));
		if (n < 0)
			return n == -EAGAIN ? 0 : (int)n;
		buffer_drop(&c->out, (size_t)n);
	}
	return 0;
}
