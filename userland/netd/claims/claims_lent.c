// SPDX-License-Identifier: GPL-2.0
/*
 * Claiming ports that another node has leased as ephemeral ports.
 *
 * A lease does not block listeners. A node that wants to claim or pin such a port asks the leasing node,
 * which releases it unless one of its outgoing connections uses it.
 *
 *   asked --> given: valid for GIVEN_MS, the claim follows
 *         |-> in use: the requesting socket is refused
 *         \-> no reply: the request is repeated
 *
 * The leasing node first reserves the port (net.ipv4.ip_local_reserved_ports) and checks its sockets a
 * moment later, when any concurrent connect() has finished. From then on the claim keeps the port reserved.
 * The port returns to the lease when the claim is removed.
 */
#include "claims_int.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/peers/peer.h"

#define ASK_MS	       2000
#define CHECK_DELAY_MS 5 /* delay between reserving the port and checking the sockets */
#define TIME_WAIT      6

struct claims_lent {
	struct claims_lent *next;
	struct port_claims_subsystem *c; /* NULL after claims_lessee_requests_cleanup() */
	uint16_t port;
	uint8_t proto;
	struct claims_lessee_request loan; /* times are uv_now() values */
};

/* ---- requesting node ---- */
static struct claims_lent **lent_at(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	struct claims_lent **at = &c->lent, *l;

	while ((l = *at) && (l->port != k->port || l->proto != k->proto)) {
		if (claims_lessee_request_has_expired(&l->loan, uv_now(c->netd->loop))) {
			*at = l->next;
			free(l);
		} else {
			at = &l->next;
		}
	}
	return at;
}

static void forget(struct claims_lent *l)
{
	struct claims_lent **at = &l->c->lent;

	while (*at != l)
		at = &(*at)->next;
	*at = l->next;
	free(l);
}

static void on_reply(void *arg, int status, json_t *answer)
{
	struct claims_lent *l = arg;
	struct port_claims_subsystem *c = l->c;
	struct claims_listening_socket *s;

	if (!c) {
		free(l);
		return;
	}
	claims_lessee_request_record_reply(&l->loan, status, DECODE(port_give_reply, answer).given,
					   uv_now(c->netd->loop));
	if (status)
		return;
	for (s = c->by_port[l->port % CLAIMS_CHAINS]; s; s = s->next_port)
		if (s->port == l->port && s->proto == l->proto)
			claims_mark_socket_ports_for_reconcile(c, s);
	claims_schedule_reconcile(c, 0);
}

static void ask(struct port_claims_subsystem *c, struct claims_lent **at, const struct port_claim_key *k,
		uint32_t lessee)
{
	struct claims_lent *l = must(calloc(1, sizeof(*l)));

	*l = (struct claims_lent){.c = c,
				  .port = k->port,
				  .proto = k->proto,
				  .loan = {.lessee = (uint16_t)lessee, .state = LENT_ASKED}};
	*at = l;
	claims_ask_lessee_to_release_ports(c, lessee, k->proto, k->port, k->port, on_reply, l);
}

void claims_ask_lessee_to_release_ports(struct port_claims_subsystem *c, uint32_t lessee, uint8_t proto,
					uint16_t first, uint16_t last, peer_answer_fn *done, void *arg)
{
	json_auto_t *request = ENCODE(port_give_request, .proto = proto, .first = first, .last = last);

	peer_call(c->netd->peers, lessee, "port-give", request, ASK_MS, done, arg);
}

int claims_check_or_request_leased_port(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	uint32_t lessee =
		k->vip == PORT_VIP_LOCAL ? 0 : ephemeral_ports_find_lease_holder(c->netd->datapath, k->port);
	struct claims_lent *l;
	int rc;

	/* If the port is already load-balanced, the leasing node would report its own backend as a user. */
	if (!lessee || lessee == datapath_own_node_number(c->netd->datapath) ||
	    claims_lb_port_has_backend(c, k))
		return 0;
	l = *lent_at(c, k);
	rc = claims_decide_leased_port_access(l ? &l->loan : nullptr, lessee, uv_now(c->netd->loop));
	if (rc != EAGAIN)
		return rc;
	if (l)
		forget(l);
	ask(c, lent_at(c, k), k, lessee);
	return EINPROGRESS;
}

bool claims_port_is_used_by_lessee(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	const struct claims_lent *l = *lent_at(c, k);

	return l && l->loan.state == LENT_USED;
}

void claims_lessee_requests_cleanup(struct port_claims_subsystem *c)
{
	struct claims_lent *l;

	while ((l = c->lent)) {
		c->lent = l->next;
		l->c = nullptr; /* the reply callback frees a pending request */
		if (l->loan.state != LENT_ASKED)
			free(l);
	}
}

/* ---- leasing node ---- */
struct give {
	uv_timer_t timer;
	struct port_claims_subsystem *c;
	struct peer_call *call;
	uint16_t first, last;
	uint8_t proto;
	uint16_t used; /* a port found in use, or 0 */
};

/*
 * Records a port that is used on a VIP or that an application has bound to the wildcard address. Wildcard
 * sockets of host processes do not count because they are not reachable on a VIP.
 */
static void find_used_port(void *arg, const struct sockdiag_sock *d)
{
	char app[APP_NAME_MAX];
	struct give *g = arg;

	if (g->used || d->port < g->first || d->port > g->last || d->state == TIME_WAIT)
		return;
	if (vips_find_by_address(g->c->netd->datapath, &d->addr) ||
	    (ipaddr_any(&d->addr) && claims_find_app_of_cgroup(d->cgroup, app)))
		g->used = d->port;
}

static void give_closed(uv_handle_t *h)
{
	free(h->data);
}

static void check_and_reply(uv_timer_t *t)
{
	struct give *g = t->data;
	struct datapath *dp = g->c->netd->datapath;
	int err = -ESHUTDOWN;

	if (!g->c->stopped)
		err = sockdiag_dump(datapath_get_sock_diag(dp), g->proto, SOCKDIAG_ALL, find_used_port, g);
	if (err || g->used)
		ephemeral_ports_unreserve_for_peer(dp, g->first, g->last);
	if (!g->c->stopped)
		peer_call_send_reply(g->call,
				     ENCODE(port_give_reply, .given = !err && !g->used, .used = g->used));
	if (!--g->c->refs)
		free(g->c);
	uv_close((uv_handle_t *)t, give_closed);
}

static bool all_ours(const struct datapath *dp, int first, int last)
{
	if (first < 1 || last < first)
		return false;
	for (int port = first; port <= last; port++)
		if (ephemeral_ports_find_lease_holder(dp, (uint16_t)port) != datapath_own_node_number(dp))
			return false;
	return true;
}

static void on_give(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct port_claims_subsystem *c = arg;
	struct datapath *dp = c->netd->datapath;
	const struct port_give_request asked = DECODE(port_give_request, request);
	const int proto = asked.proto, first = (int)asked.first, last = (int)asked.last ?: first;
	struct give *g;

	if ((proto != IPPROTO_TCP && proto != IPPROTO_UDP) || !all_ours(dp, first, last) ||
	    ephemeral_ports_reserve_for_peer(dp, (uint16_t)first, (uint16_t)last)) {
		peer_call_send_reply(call, ENCODE(port_give_reply, .given = false));
		return;
	}
	g = must(malloc(sizeof(*g)));
	*g = (struct give){.c = c,
			   .call = call,
			   .first = (uint16_t)first,
			   .last = (uint16_t)last,
			   .proto = (uint8_t)proto};
	c->refs++;
	uv_timer_init(c->netd->loop, &g->timer);
	g->timer.data = g;
	uv_timer_start(&g->timer, check_and_reply, CHECK_DELAY_MS, 0);
}

int claims_lessee_requests_init(struct port_claims_subsystem *c)
{
	return peer_register_call_handler(c->netd->peers, "port-give", on_give, c);
}
