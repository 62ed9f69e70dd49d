// SPDX-License-Identifier: GPL-2.0
/* See closed_peer.h. */
#include "userland/streams/loopback/tcp/closed_peer.h"

#include <netinet/tcp.h>
#include <string.h>

#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/tcp/pending.h"

/* `own` is the direction from the socket. */
static bool expects_no_reset(const struct loopback_pair *own)
{
	return local_socket_is_idle_after_fin(own) || local_socket_awaits_last_ack(own);
}

/* A socket that aborts its connection sets ACK as well. A reset without it answers a segment. */
bool closed_peer_withholds(const struct packet *p, const char *origin)
{
	const struct loopback_pair own = loopback_reverse(&p->pair);
	struct end *sender, *receiver;
	struct split_conn *c;

	if ((p->flags & (TH_RST | TH_ACK)) != TH_RST)
		return false;
	c = split_find(&p->pair, &sender, &receiver);
	if (!(c && pending_has_fin(c, &own)) && !expects_no_reset(&own))
		return false;
	if (c && sender->place == END_ELSEWHERE && !strcmp(sender->node, origin)) {
		sender->place = END_GONE;
		*sender->node = '\0';
		redirect_settle(c);
	}
	return true;
}

bool closed_peer_acknowledges(const struct packet *p)
{
	const struct packet ack = {
		.pair = loopback_reverse(&p->pair), .flags = TH_ACK, .seq = p->ack, .ack = p->next};

	if (!(p->flags & TH_FIN) || !local_socket_awaits_last_ack(&p->pair))
		return false;
	packets_send(&ack, nullptr);
	return true;
}

void closed_peer_check(struct split_conn *c)
{
	const struct loopback_pair back = loopback_reverse(&c->pair);

	if (c->from.place != END_HERE || c->to.place != END_HERE)
		return;
	if (!local_socket(&back) && expects_no_reset(&c->pair))
		c->to = (struct end){.place = END_GONE};
	else if (!local_socket(&c->pair) && expects_no_reset(&back))
		c->from = (struct end){.place = END_GONE};
}
