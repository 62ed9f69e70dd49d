// SPDX-License-Identifier: GPL-2.0
/*
 * Creates flow exceptions for closed connections, and removes this node's exceptions when they are obsolete.
 *
 * A connection that an application closed before it was frozen or exited may still have data or a FIN to
 * deliver. No process has it open, so it is not migrated. It stays on its node until the kernel is done
 * with it, and its packets are steered there although the port has another owner or none. No event reports
 * its end, so the sockets are polled.
 */
#include "userland/netd/datapath/datapath_int.h"

#include <stdlib.h>
#include <string.h>

#include "ephemeral_ports.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/grow.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/membership/state/member_drain.h"

#define POLL_MS		  500
#define DUMP_PAUSE_FACTOR 20 /* pause for this multiple of the socket dump time */
#define FIN_WAIT2	  5
#define TIME_WAIT	  6

/* ---- selecting the connections that stay ---- */
struct closed {
	struct datapath *dp;
	const char *app; /* scan this application's ports; NULL scans all ports with exceptions */
	struct tcp_flow_exception_key *key;
	size_t n, size; /* elements used, bytes allocated */
	size_t sending; /* the first elements, whose connections have unacknowledged data */
};

/* A FIN alone does not count, because a client that has vanished never acknowledges it. */
static bool is_sending(const struct sockdiag_sock *s)
{
	return s->unsent > 1;
}

/*
 * Returns true for a closed outgoing connection that only waits for the peer's FIN. An exception for it
 * would prevent the application from reusing the source port on its new node. This does not apply to leased
 * ephemeral ports, which the leasing node keeps reserved meanwhile (ephemeral_ports.c).
 */
static bool is_closed_outgoing(const struct datapath *dp, const struct port_claim_key *k,
			       const struct sockdiag_sock *s)
{
	const struct kddm_object *obj = kddm_find_object(dp->netd->sets.ports, k, sizeof(*k));
	struct port_claim_record v = {};

	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return s->state == FIN_WAIT2 && v.flags & PORT_SOURCE &&
	       !ephemeral_ports_find_lease_holder(dp, k->port);
}

static bool has_running_backend(const struct datapath *dp, const struct port_claim_key *k)
{
	const struct kddm_object *claim =
		datapath_lb_find_backend_on_node(dp, k, datapath_own_node_number(dp), 0);

	return claim && ((const struct port_claim_record *)claim->value)->state == PORT_OWNED;
}

/*
 * No listener accepts a connection whose address pair has an exception. If a backend runs on this node again, an
 * exception for a socket in TIME_WAIT would therefore only lock out the next client with that pair. A drain waits for the exceptions of
 * its node, so that node keeps only those of connections with data.
 */
static bool still_needs_exception(struct datapath *dp, const struct port_claim_key *k,
				  const struct sockdiag_sock *s)
{
	if (!s->inode && 1u << s->state & SOCKDIAG_CLOSED && !is_sending(s) &&
	    member_node_is_drained(dp->netd->member, datapath_own_node_number(dp)))
		return false;
	return datapath_socket_has_flow_exception(dp, s) &&
	       !(s->state == TIME_WAIT && has_running_backend(dp, k));
}

/* A socket without an inode is orphaned: no process has it open. */
static void gather(void *arg, const struct sockdiag_sock *s)
{
	struct closed *c = arg;
	struct port_claim_key port;
	struct tcp_flow_exception_key k;

	if ((c->app && s->inode) || !datapath_flow_key_from_socket(c->dp, s, &k))
		return;
	port = datapath_flow_port_key(&k);
	if (c->app ? !datapath_port_migrates_with_app(c->dp, &port, c->app)
		   : !still_needs_exception(c->dp, &port, s))
		return;
	if (c->app && (is_closed_outgoing(c->dp, &port, s) || datapath_socket_has_flow_exception(c->dp, s)))
		return;
	c->key = grow(c->key, &c->size, c->n * sizeof(k), sizeof(k));
	c->key[c->n++] = k;
	if (is_sending(s)) {
		c->key[c->n - 1] = c->key[c->sending];
		c->key[c->sending++] = k;
	}
}

static bool any_held(const struct datapath *dp)
{
	const struct kddm_object *obj;
	struct tcp_flow_exception_record v;

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (obj->owner == datapath_own_node_number(dp) && v.held)
			return true;
	}
	return false;
}

/*
 * During a migration, sockets in TIME_WAIT get no exception. The client may reuse its port at once, and the
 * new connection would be steered to a node without a listener. An existing exception lasts through TIME_WAIT, to answer
 * late segments. The socket answers a new SYN with an ACK, and the client's reset then ends both the socket and the
 * exception. With tcp_rfc1337, the kernel ignores that reset, so the exception must not wait for it.
 */
static int gather_all(struct closed *c)
{
	uint32_t states = c->app	    ? SOCKDIAG_CLOSING
			  : any_held(c->dp) ? SOCKDIAG_ALL & ~SOCKDIAG_LISTEN
					    : SOCKDIAG_CLOSED;

	if (!c->app && value_read("", 0, "/proc/sys/net/ipv4/tcp_rfc1337"))
		states &= ~(1u << TIME_WAIT);
	return sockdiag_dump(c->dp->diag, IPPROTO_TCP, states, gather, c);
}

/* The connections that still have data to send come first, because the others lose nothing without an exception. */
int datapath_add_orphan_conn_exceptions_to_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
						 json_t *losses)
{
	struct closed c = {.dp = dp, .app = app};
	int rc = gather_all(&c), added = 0;
	size_t i;

	for (i = 0; i < c.n && rc >= 0 && added < FLOW_EXCEPTIONS_MAX &&
		    datapath_flow_exceptions_have_space(dp, added + 1);
	     i++) {
		rc = datapath_add_flow_exception_to_batch(dp, b, &c.key[i], app, false);
		added += rc > 0;
	}
	if (losses && rc >= 0 && i < c.sending)
		blockers_add(losses, answer_blocker(KIND_CONNECTIONS, "",
						    "try again when its clients have received more",
						    "too many connections that the application has closed "
						    "are still sending, so some would lose their last data"));
	free(c.key);
	return rc < 0 ? rc : added;
}

/* ---- removing exceptions ---- */
static int by_key(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct tcp_flow_exception_key));
}

/*
 * An exception is obsolete when its socket is gone or this node has the port or the backend again. Exceptions on source
 * ports are kept because the port may migrate with any of its users.
 */
static bool is_obsolete(const struct closed *c, const struct kddm_object *obj)
{
	struct port_claim_key k = datapath_flow_port_key(obj->key);
	struct tcp_flow_exception_record exception;
	const struct kddm_object *port;
	struct port_claim_record v = {};

	tables_copy_value_zero_padded(obj, &exception, sizeof(exception));
	port = datapath_find_port_claim(c->dp, &k, exception.app);
	if (port)
		tables_copy_value_zero_padded(port, &v, sizeof(v));
	return (port && port->owner == datapath_own_node_number(c->dp) && v.state == PORT_OWNED &&
		!(v.flags & PORT_SOURCE)) ||
	       !bsearch(obj->key, c->key, c->n, sizeof(*c->key), by_key);
}

static bool has_open_socket(struct datapath *dp, const struct tcp_flow_exception_key *k)
{
	struct sockdiag_sock s = {.addr = vip_ip_address(&dp->vips[k->vip]),
				  .raddr = ipaddr_of(k->family, k->raddr),
				  .port = k->lport,
				  .rport = k->rport};

	return !sockdiag_find_tcp(dp->diag, &s) && (s.inode || !(1u << s.state & SOCKDIAG_CLOSED));
}

int datapath_remove_reused_exceptions_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app)
{
	const struct kddm_object *obj;
	int n = 0;

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		const struct port_claim_key port = datapath_flow_port_key(obj->key);
		struct tcp_flow_exception_record v;
		int err;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (obj->owner != datapath_own_node_number(dp) || v.held ||
		    !datapath_port_migrates_with_app(dp, &port, app) || !has_open_socket(dp, obj->key))
			continue;
		err = kddm_remove(b, dp->netd->sets.flows, obj->key, obj->key_len, obj->version);
		if (err)
			return err;
		n++;
	}
	return n;
}

static bool any_here(const struct datapath *dp)
{
	const struct port_flow_exception_counts *p = dp->flow_ports;

	while (p && !p->here)
		p = p->next;
	return p;
}

static void poll_exceptions(uv_timer_t *t)
{
	struct datapath *dp = t->data;
	struct closed c = {.dp = dp};
	const struct kddm_object *obj;
	uint64_t began = uv_hrtime();
	struct kddm_batch *b;
	int n = 0;

	if (!any_here(dp)) {
		uv_timer_stop(t);
		return;
	}
	if (!dp->synced || gather_all(&c)) {
		free(c.key);
		return;
	}
	uv_timer_set_repeat(t, POLL_MS + DUMP_PAUSE_FACTOR * (uv_hrtime() - began) / 1000000);
	if (c.n)
		qsort(c.key, c.n, sizeof(*c.key), by_key);
	b = kddm_batch_new(dp->netd->kddm, false);
	kddm_for_each(dp->netd->sets.flows, obj) if (obj->owner == datapath_own_node_number(dp) &&
						     n < KDDM_BATCH_MAX && is_obsolete(&c, obj))
		n += !kddm_remove(b, dp->netd->sets.flows, obj->key, obj->key_len, obj->version);
	free(c.key);
	if (n) /* if the write fails, the next poll retries */
		kddm_batch_submit(b, nullptr, nullptr);
	else
		kddm_batch_free(b);
}

void datapath_closed_start_polling(struct datapath *dp)
{
	if (!uv_is_active((uv_handle_t *)&dp->flows_look))
		uv_timer_start(&dp->flows_look, poll_exceptions, POLL_MS, POLL_MS);
}
