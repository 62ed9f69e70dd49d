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
	return kind != FRAME_END && kind != FRAME_CLOSED && kind != FRAME_RESET && kind != FRAME_SHUT &&
	       kind != FRAME_QUIESCE && kind != FRAME_CONSUME;
}

static bool has_value(enum frame_kind kind)
{
	return kind == FRAME_START || kind == FRAME_TAKEN || kind == FRAME_QUIESCED || kind == FRAME_AUTHOR ||
	       kind == FRAME_URGENT;
}

bool frame_is_of_carrier(const char *buf, size_t len)
{
	return len > sizeof(uint32_t) && buf[sizeof(uint32_t)] & 0x80;
}

size_t frame_span(const char *buf, size_t len, size_t most)
{
	size_t at = 0, next = 0;
	uint32_t be;

	if (len <= most)
		return len;
	while (next <= most) {
		at = next;
		memcpy(&be, buf + at, sizeof(be));
		next = at + sizeof(be) + be32toh(be);
	}
	return at;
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

/* ---- greetings: be64 epoch | be64 have | u8 side | u8 flags | name | server ---- */

static_assert(STREAMS_APP_MAX == STREAMS_NODE_MAX, "a greeting's name can be that of a node");

bool frame_is_name(const char name[STREAMS_APP_MAX])
{
	const char *at = name;

	while (at < name + STREAMS_APP_MAX && *at > ' ' && *at < '\x7f')
		at++;
	return at < name + STREAMS_APP_MAX && !*at;
}

void greeting_write(char to[GREETING_SIZE], const struct greeting *g)
{
	put_be64(to, g->epoch);
	put_be64(to + 8, g->have);
	to[16] = g->side;
	to[17] = (char)(g->asks | g->is_directed << 1);
	memcpy(to + 18, g->name, sizeof(g->name));
	memcpy(to + 18 + sizeof(g->name), g->server, sizeof(g->server));
}

int greeting_read(const char *data, size_t len, struct greeting *out)
{
	if (len < GREETING_SIZE)
		return -EPROTO;
	*out = (struct greeting){be64_at(data), be64_at(data + 8), data[16], data[17] & 1, data[17] & 2};
	memcpy(out->name, data + 18, sizeof(out->name));
	memcpy(out->server, data + 18 + sizeof(out->name), sizeof(out->server));
	return frame_is_name(out->name) && frame_is_name(out->server) ? 0 : -EPROTO;
}
