// SPDX-License-Identifier: GPL-2.0
/* Searches the split connections for one between a given client and port; see open_server.h. */
#include "userland/streams/loopback/tcp/open_server.h"

#include <string.h>

#include "userland/lib/bpf/network/loopback.h"
#include "userland/streams/loopback/state/local_socket.h"

/*
 * If only one end is on this node, return the other one and set *out to the direction that leads to it. A
 * migrated connection does not show which end is the server, so the remote one is assumed to be.
 */
static const struct end *remote_end(const struct split_conn *c, struct loopback_pair *out)
{
	bool forth = c->to.place == END_ELSEWHERE;
	const struct end *own = forth ? &c->from : &c->to, *other = forth ? &c->to : &c->from;

	*out = forth ? c->pair : (struct loopback_pair){.from = c->pair.to, .to = c->pair.from};
	return own->place == END_HERE && other->place == END_ELSEWHERE ? other : nullptr;
}

void open_server_note(struct split_conn *c)
{
	struct loopback_pair out;

	c->cgroup = 0;
	c->closed = false;
	if (remote_end(c, &out))
		loopback_mark_port(out.to.port, true);
}

/* The name "localhost" has one address in each family, but 127.0.0.2 may be another server. */
static bool is_same_name(const struct loopback_end *a, const struct loopback_end *b)
{
	return a->addr[10] != b->addr[10] || memcmp(a->addr, b->addr, sizeof(a->addr)) == 0;
}

struct search {
	const struct loopback_end *to;
	uint64_t cgroup;
	const char *node; /* the result */
	bool used;	  /* some client may still be connected to a remote server on the port */
};

static void examine(struct split_conn *c, void *arg)
{
	struct search *s = arg;
	struct loopback_pair out;
	const struct end *server = s->node || c->closed ? nullptr : remote_end(c, &out);

	if (!server || out.to.port != s->to->port)
		return;
	if (!c->cgroup || c->cgroup == s->cgroup) {
		c->cgroup = local_socket_cgroup(&out);
		c->closed = !c->cgroup;
	}
	s->used |= !c->closed;
	if (!c->closed && c->cgroup == s->cgroup && *server->node && is_same_name(&out.to, s->to))
		s->node = server->node;
}

const char *open_server_node(const struct loopback_pair *syn)
{
	struct search s = {.to = &syn->to};

	if (!loopback_port_is_marked(syn->to.port))
		return nullptr;
	s.cgroup = local_socket_cgroup(syn);
	split_each(examine, &s);
	loopback_mark_port(syn->to.port, s.used);
	return s.node;
}
