// SPDX-License-Identifier: GPL-2.0
/* Selects the tunnel for split connections. All state is kept in the map of the tc programs. */
#include "userland/streams/loopback/link/redirect.h"

#include <string.h>

#include "userland/streams/loopback/link/tunnel.h"

/*
 * p is the direction from `sender` to `receiver`. Failing to enable the tunnel is harmless, because
 * ssi-streams keeps relaying; failing to disable it is an error.
 */
static int update_route(const struct split_conn *c, const struct end *sender, const struct end *receiver,
			const struct loopback_pair *p)
{
	struct tunnel_way way = {0};
	int err;

	if (sender->place == END_HERE && receiver->place == END_ELSEWHERE && !c->pending)
		way = tunnel_to(receiver->node);
	err = loopback_carry(p, way.interface, way.room);
	return way.interface ? 0 : err;
}

int redirect_settle(const struct split_conn *c)
{
	const struct loopback_pair other = loopback_reverse(&c->pair);

	return update_route(c, &c->from, &c->to, &c->pair) ?: update_route(c, &c->to, &c->from, &other);
}

/* The entry that the tc program has added for a local client may have been deleted with an older connection since. */
int redirect_begin(const struct split_conn *c)
{
	const bool is_client = c->from.place == END_HERE;
	const struct loopback_pair own = is_client ? c->pair : loopback_reverse(&c->pair),
				   other = loopback_reverse(&own);
	const struct tunnel_way way = tunnel_to(is_client ? c->to.node : c->from.node);

	return loopback_renew(&own, way.interface, way.room) ?: loopback_renew(&other, 0, 0);
}

static void update_if_on_node(struct split_conn *c, void *node)
{
	if (strcmp(c->from.node, node) == 0 || strcmp(c->to.node, node) == 0)
		redirect_settle(c);
}

void redirect_way_changed(const char *node)
{
	split_each(update_if_on_node, (void *)node);
}

/* At most one of the two directions uses the tunnel from this node at a time. */
struct carried redirect_count(const struct split_conn *c)
{
	const struct loopback_pair other = loopback_reverse(&c->pair);
	struct loopback_way forth = {0}, to = {0};

	loopback_way(&c->pair, &forth);
	loopback_way(&other, &to);
	return (struct carried){.is = forth.interface || to.interface,
				.came = forth.came + to.came,
				.from = forth.sent + to.received,
				.to = forth.received + to.sent};
}

void redirect_end(struct split_conn *c)
{
	const struct carried is = redirect_count(c);

	c->from.sent += is.from;
	c->to.sent += is.to;
}

bool redirect_heard(struct split_conn *c)
{
	uint32_t came = redirect_count(c).came, before = c->came;

	c->came = came;
	return came != before;
}
