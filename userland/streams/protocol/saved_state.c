// SPDX-License-Identifier: GPL-2.0
/*
 * Serializes the saved state of a connection. All numbers are big-endian:
 *   struct head | struct route | the buffers of the route | the buffers of the head
 *
 * Checkpoints up to format 8 have another magic and no struct route. Their connections have ended.
 */
#include "userland/streams/protocol/saved_state.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/frame.h"

#define MAGIC	"SSISTRM2"
#define MAGIC_1 "SSISTRM1"

struct head {
	char magic[8];
	uint64_t epoch, id, in_base, out_base;
	char node[STREAMS_NODE_MAX];
	uint32_t uid, gid, flags, unread, waits, kept, caller;
};

static const size_t route_parts[] = {offsetof(struct saved_state, in.authors),
				     offsetof(struct saved_state, out.authors),
				     offsetof(struct saved_state, own_party.groups),
				     offsetof(struct saved_state, peer_party.groups)};

#define ROUTE_PARTS ARRAY_SIZE(route_parts)

struct route {
	uint64_t peer_epoch, in_urgent, out_urgent;
	struct user own_user, in_author, out_author;
	struct streams_name own_name, peer_name;
	uint32_t lengths[ROUTE_PARTS];
	char peer[STREAMS_APP_MAX], address[STREAMS_NAME_MAX + 4];
};

enum {
	IN_END = 1,
	IN_END_GONE = 2,
	IN_CLOSED = 4,
	OUT_END = 8,
	OUT_END_TAKEN = 16,
	OUT_CLOSED = 32,
	IS_READ = 64, /* IS_READ and IS_WRITTEN apply to pipes */
	IS_WRITTEN = 128,
	MESSAGES = 256,
	DATAGRAMS = 512,
	DGRAMS = 1024,
	SIDE = 2048,
	IS_CALLED = 4096,
	RESETS = 8192,
};

static struct user swap_user(struct user u)
{
	return (struct user){htobe32(u.uid), htobe32(u.gid)};
}

static struct streams_name swap_name(struct streams_name name)
{
	name.len = htobe32(name.len);
	return name;
}

static struct bytes *route_part(const struct saved_state *p, size_t i)
{
	return (struct bytes *)((char *)p + route_parts[i]);
}

static void add_route(struct bytes *to, const struct saved_state *p)
{
	struct route r = {htobe64(p->peer_epoch),	htobe64(p->in.urgent),
			  htobe64(p->out.urgent),	swap_user(p->own_party.user),
			  swap_user(p->in_author),	swap_user(p->out_author),
			  swap_name(p->own_party.name), swap_name(p->peer_party.name)};

	memcpy(r.peer, p->peer, sizeof(r.peer));
	memcpy(r.address, p->address, sizeof(p->address));
	for (size_t i = 0; i < ROUTE_PARTS; i++)
		r.lengths[i] = htobe32((uint32_t)route_part(p, i)->len);
	bytes_add(to, &r, sizeof(r));
	for (size_t i = 0; i < ROUTE_PARTS; i++)
		bytes_add(to, route_part(p, i)->data, route_part(p, i)->len);
}

int saved_state_write(struct bytes *to, const struct saved_state *p)
{
	struct head h = {
		.epoch = htobe64(p->epoch),
		.id = htobe64(p->id),
		.in_base = htobe64(p->in.base),
		.out_base = htobe64(p->out.base),
		.uid = htobe32(p->peer_party.user.uid),
		.gid = htobe32(p->peer_party.user.gid),
		.flags = htobe32((p->in.end ? IN_END : 0U) | (p->in.end_gone ? IN_END_GONE : 0U) |
				 (p->in.closed ? IN_CLOSED : 0U) | (p->out.end ? OUT_END : 0U) |
				 (p->out.end_taken ? OUT_END_TAKEN : 0U) | (p->out.closed ? OUT_CLOSED : 0U) |
				 (p->pipe == PIPE_READ ? IS_READ : 0U) |
				 (p->pipe == PIPE_WRITTEN ? IS_WRITTEN : 0U) |
				 (p->out.messages ? MESSAGES : 0U) | (p->datagrams ? DATAGRAMS : 0U) |
				 (p->dgrams ? DGRAMS : 0U) | (p->side ? SIDE : 0U) |
				 (p->is_called ? IS_CALLED : 0U) | (p->resets ? RESETS : 0U)),
		.unread = htobe32((uint32_t)p->unread.len),
		.waits = htobe32((uint32_t)p->in.waits.len),
		.kept = htobe32((uint32_t)p->out.kept.len),
		.caller = htobe32((uint32_t)p->caller.len),
	};

	if (p->unread.len > SAVED_STATE_PART_MAX || p->in.waits.len > SAVED_STATE_PART_MAX ||
	    p->out.kept.len > SAVED_STATE_PART_MAX || p->caller.len > CALLER_MAX)
		return -E2BIG;
	memcpy(h.magic, MAGIC, sizeof(h.magic));
	memcpy(h.node, p->node, sizeof(h.node));
	bytes_add(to, &h, sizeof(h));
	add_route(to, p);
	bytes_add(to, p->unread.data, p->unread.len);
	bytes_add(to, p->in.waits.data, p->in.waits.len);
	bytes_add(to, p->out.kept.data, p->out.kept.len);
	bytes_add(to, p->caller.data, p->caller.len);
	return 0;
}

static bool take_part(struct bytes *to, uint32_t be, const char **at, const char *end)
{
	uint32_t len = be32toh(be);

	if (len > SAVED_STATE_PART_MAX || len > (size_t)(end - *at))
		return false;
	bytes_add(to, *at, len);
	*at += len;
	return true;
}

static void take_flags(struct saved_state *p, uint32_t flags)
{
	p->in.end = flags & IN_END;
	p->in.end_gone = flags & IN_END_GONE;
	p->in.closed = flags & IN_CLOSED;
	p->out.end = flags & OUT_END;
	p->out.end_taken = flags & OUT_END_TAKEN;
	p->out.closed = flags & OUT_CLOSED;
	p->pipe = flags & IS_READ ? PIPE_READ : flags & IS_WRITTEN ? PIPE_WRITTEN : PIPE_NOT;
	p->in.messages = p->out.messages = flags & MESSAGES;
	p->datagrams = flags & DATAGRAMS;
	p->dgrams = flags & DGRAMS;
	p->side = flags & SIDE;
	p->is_called = flags & IS_CALLED;
	p->resets = flags & RESETS;
}

static bool take_route(struct saved_state *p, const char *magic, const char **at, const char *end)
{
	struct route r;

	if (memcmp(magic, MAGIC_1, strlen(MAGIC_1)) == 0) {
		p->id = p->epoch + 2 * p->id;
		p->epoch = 1;
		p->side = true;
		p->own_party.user = p->in_author = p->out_author = p->peer_party.user;
		*p->node = '\0';
		return true;
	}
	if (memcmp(magic, MAGIC, strlen(MAGIC)) || (size_t)(end - *at) < sizeof(r))
		return false;
	memcpy(&r, *at, sizeof(r));
	*at += sizeof(r);
	p->peer_epoch = be64toh(r.peer_epoch);
	p->in.urgent = be64toh(r.in_urgent);
	p->out.urgent = be64toh(r.out_urgent);
	p->own_party.user = swap_user(r.own_user);
	p->own_party.name = swap_name(r.own_name);
	p->peer_party.name = swap_name(r.peer_name);
	p->in_author = swap_user(r.in_author);
	p->out_author = swap_user(r.out_author);
	memcpy(p->peer, r.peer, sizeof(p->peer));
	memcpy(p->address, r.address, sizeof(p->address) - 1);
	for (size_t i = 0; i < ROUTE_PARTS; i++)
		if (!take_part(route_part(p, i), r.lengths[i], at, end))
			return false;
	return true;
}

/* Reject states that no endpoint can reach. */
static bool is_sane(const struct saved_state *p)
{
	return (!p->in.end_gone || (p->in.end && !p->in.waits.len)) && (!p->in.closed || !p->in.waits.len) &&
	       (!p->out.end_taken || (p->out.end && !p->out.kept.len)) &&
	       (!p->out.closed || !p->out.kept.len) && (!p->datagrams || p->in.messages) &&
	       p->unread.len <= p->in.base && (p->pipe != PIPE_READ || p->out.closed) &&
	       (p->pipe != PIPE_WRITTEN || p->in.closed) && p->in.base < INT64_MAX &&
	       p->out.base < INT64_MAX && frame_is_name(p->node) && frame_is_name(p->peer) &&
	       p->own_party.name.len <= STREAMS_NAME_MAX && p->peer_party.name.len <= STREAMS_NAME_MAX;
}

int saved_state_read(const char *data, size_t len, struct saved_state *out)
{
	const char *at = data + sizeof(struct head), *end = data + len;
	struct head h;

	*out = (struct saved_state){0};
	if (len < sizeof(h))
		return -EPROTO;
	memcpy(&h, data, sizeof(h));
	out->epoch = be64toh(h.epoch);
	out->id = be64toh(h.id);
	out->in.base = be64toh(h.in_base);
	out->out.base = be64toh(h.out_base);
	memcpy(out->node, h.node, sizeof(out->node));
	out->peer_party.user = swap_user((struct user){h.uid, h.gid});
	take_flags(out, be32toh(h.flags));
	if (!take_route(out, h.magic, &at, end) || !take_part(&out->unread, h.unread, &at, end) ||
	    !take_part(&out->in.waits, h.waits, &at, end) || !take_part(&out->out.kept, h.kept, &at, end) ||
	    !take_part(&out->caller, h.caller, &at, end))
		return -EPROTO;
	out->in.read = out->in.base - out->unread.len;
	return at == end && is_sane(out) ? 0 : -EPROTO;
}

void saved_state_free(struct saved_state *p)
{
	for (size_t i = 0; i < ROUTE_PARTS; i++)
		bytes_free(route_part(p, i));
	bytes_free(&p->caller);
	bytes_free(&p->unread);
	bytes_free(&p->in.waits);
	bytes_free(&p->out.kept);
}
