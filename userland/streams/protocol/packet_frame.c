// SPDX-License-Identifier: GPL-2.0
/* Parses and serializes the frames of a packet link. */
#include "userland/streams/protocol/packet_frame.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define HEAD 5 /* bytes before the names */

/* Read a length-prefixed name. Return the bytes consumed, or 0 if it is invalid. */
static size_t read_name(const char *at, size_t len, char out[STREAMS_NODE_MAX])
{
	size_t n = len ? (uint8_t)*at : 0;

	if (len <= n || n >= STREAMS_NODE_MAX || memchr(at + 1, '\0', n))
		return 0;
	memcpy(out, at + 1, n);
	return n + 1;
}

static size_t write_name(char *to, const char *name)
{
	size_t n = strlen(name);

	*to = (char)n;
	memcpy(to + 1, name, n);
	return n + 1;
}

int packet_frame_read(const char *buf, size_t len, struct packet_frame *out)
{
	size_t all, origin, home;
	uint32_t be;

	if (len < sizeof(be))
		return 0;
	memcpy(&be, buf, sizeof(be));
	all = sizeof(be) + be32toh(be);
	if (all < HEAD || all > PACKET_FRAME_MAX)
		return -EPROTO;
	if (len < all)
		return 0;
	*out = (struct packet_frame){.hops = (uint8_t)buf[4]};
	origin = read_name(buf + HEAD, all - HEAD, out->origin);
	home = origin ? read_name(buf + HEAD + origin, all - HEAD - origin, out->home) : 0;
	if (!home)
		return -EPROTO;
	out->data = buf + HEAD + origin + home;
	out->len = all - HEAD - origin - home;
	return out->len > PACKET_MAX ? -EPROTO : (int)all;
}

size_t packet_frame_write(char *to, const struct packet_frame *f)
{
	size_t len = HEAD;
	uint32_t be;

	to[4] = (char)f->hops;
	len += write_name(to + len, f->origin);
	len += write_name(to + len, f->home);
	memcpy(to + len, f->data, f->len);
	len += f->len;
	be = htobe32((uint32_t)(len - sizeof(be)));
	memcpy(to, &be, sizeof(be));
	return len;
}
