// SPDX-License-Identifier: GPL-2.0
/*
 * Parses and serializes carrier frames. The input comes from another node, possibly of another version, so
 * everything is validated.
 */
#include "userland/streams/protocol/frame.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define REST (FRAME_HEAD - sizeof(uint32_t)) /* header bytes after the length field */

static uint64_t be64_at(const char *at)
{
	uint64_t be;

	memcpy(&be, at, sizeof(be));
	return be64toh(be);
}

static void put_be64(char *at, uint64_t value)
{
	uint64_t be = htobe64(value);

	memcpy(at, &be, sizeof(be));
}

static bool has_data(enum frame_kind kind)
{
	return kind == FRAME_DATA_IS || kind == FRAME_CALL || kind == FRAME_NAMES || kind == FRAME_SERVES ||
	       kind >= FRAME_KINDS;
}

static bool has_value(enum frame_kind kind)
{
	return kind == FRAME_HOME || kind == FRAME_HAVE || kind == FRAME_TAKEN;
}

int frame_read(const char *buf, size_t len, struct frame *out)
{
	uint32_t be, rest;

	if (len < sizeof(be))
		return 0;
	memcpy(&be, buf, sizeof(be));
	rest = be32toh(be);
	if (rest < REST || rest > REST + FRAME_DATA)
		return -EPROTO;
	if (len < sizeof(be) + rest)
		return 0;
	*out = (struct frame){.kind = (enum frame_kind)(uint8_t)buf[4],
			      .number = be64_at(buf + 5),
			      .data = buf + FRAME_HEAD,
			      .len = rest - REST};
	if (has_value(out->kind)) {
		if (out->len != sizeof(uint64_t))
			return -EPROTO;
		out->value = be64_at(out->data);
	} else if (out->len && !has_data(out->kind)) {
		return -EPROTO;
	}
	return (int)(sizeof(be) + rest);
}

size_t frame_write(char *to, const struct frame *f)
{
	size_t len = has_value(f->kind) ? sizeof(f->value) : f->len;
	uint32_t be = htobe32((uint32_t)(REST + len));

	memcpy(to, &be, sizeof(be));
	to[4] = (char)f->kind;
	put_be64(to + 5, f->number);
	if (has_value(f->kind))
		put_be64(to + FRAME_HEAD, f->value);
	else if (len)
		memcpy(to + FRAME_HEAD, f->data, len);
	return FRAME_HEAD + len;
}
