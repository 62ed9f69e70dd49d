// SPDX-License-Identifier: GPL-2.0
/*
 * Serializes struct caller. All numbers are 32-bit big-endian:
 *   UID | GID | socket type | number of groups | groups | sender | name
 *
 * The sender is:
 *   UID | GID | mode | name length | name
 */
#include "userland/streams/protocol/caller.h"

#include <endian.h>
#include <errno.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/socket.h>

static char *put(char *to, uint32_t value)
{
	uint32_t be = htobe32(value);

	memcpy(to, &be, sizeof(be));
	return to + sizeof(be);
}

static uint32_t get(const char *at)
{
	uint32_t be;

	memcpy(&be, at, sizeof(be));
	return be32toh(be);
}

size_t caller_write(char to[CALLER_MAX], const struct caller *c)
{
	char *at = put(put(put(put(to, c->uid), c->gid), c->name.type), c->n_groups);

	for (uint32_t i = 0; i < c->n_groups; i++)
		at = put(at, c->groups[i]);
	at = put(put(put(put(at, c->from.uid), c->from.gid), c->from.mode), c->from.name.len);
	memcpy(at, c->from.name.text, c->from.name.len);
	at += c->from.name.len;
	memcpy(at, c->name.text, c->name.len);
	return (size_t)(at - to) + c->name.len;
}

/* Parse the sender. Return its length, or 0 if it is invalid. */
static size_t read_from(const char *data, size_t len, struct dgram_from *out)
{
	const size_t each = sizeof(uint32_t), head = 4 * each;
	size_t name = len < head ? len : get(data + 3 * each);

	if (len < head || name > len - head)
		return 0;
	*out = (struct dgram_from){.uid = get(data), .gid = get(data + each), .mode = get(data + 2 * each)};
	return !name || streams_name(&out->name, data + head, name) ? head + name : 0;
}

int caller_read(const char *data, size_t len, struct caller *out)
{
	const size_t each = sizeof(uint32_t), head = 4 * each;
	uint32_t type;
	size_t groups, from;

	if (len < head)
		return -EPROTO;
	type = get(data + 2 * each);
	*out = (struct caller){.uid = get(data), .gid = get(data + each), .n_groups = get(data + 3 * each)};
	if (out->n_groups > CALLER_GROUPS || ckd_mul(&groups, out->n_groups, each) || groups > len - head ||
	    (type != SOCK_STREAM && type != SOCK_SEQPACKET && type != SOCK_DGRAM && type != CALLER_PIPE))
		return -EPROTO;
	for (uint32_t i = 0; i < out->n_groups; i++)
		out->groups[i] = get(data + head + i * each);
	groups += head;
	from = read_from(data + groups, len - groups, &out->from);
	if (!from || !streams_name(&out->name, data + groups + from, len - groups - from))
		return -EPROTO;
	out->name.type = type;
	return 0;
}
