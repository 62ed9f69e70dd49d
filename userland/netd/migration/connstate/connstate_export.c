// SPDX-License-Identifier: GPL-2.0
/* Collects the records of an application on the node that it leaves. */
#include "connstate.h"

#include <errno.h>
#include <netinet/tcp.h>

#include "connstate_scope.h"
#include "userland/lib/bpf/network/tcp_ecn.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"

#define MIN_SECONDS	30    /* an entry must outlast the freeze */
#define UDP_CLIENTS_MAX 16384 /* bounds the freeze; the next datagram of a further client creates its entry */

struct export
{
	struct connstate_ports ports;
	struct connstate_addresses addresses;
	struct connstate_records *records;
	enum conntrack_direction sends;
	size_t udp_clients;
	bool is_tracking;
};

/* The translation belongs to the client on this node, such as a masqueraded container, and stays here. */
static void remove_nat(struct conntrack_entry *e)
{
	e->tuple[CONNTRACK_ORIGINAL] = conntrack_tuple_invert(&e->tuple[CONNTRACK_REPLY]);
	e->status &= ~IPS_NAT_MASK;
}

/* The restore replays the peer's FIN, and the entry would take a second FIN for the end of the connection. */
static void undo_peer_fin(struct connstate_record *r)
{
	struct conntrack_entry *e = &r->entry;

	if ((e->tcp_state == TCP_CONNTRACK_FIN_WAIT || e->tcp_state == TCP_CONNTRACK_CLOSE_WAIT) &&
	    !(e->tcp_flags[r->sends] & IP_CT_TCP_FLAG_CLOSE_INIT))
		e->tcp_state = TCP_CONNTRACK_ESTABLISHED;
}

static void add_record(struct export *x, struct connstate_record *r)
{
	if (r->sends == CONNTRACK_REPLY && r->entry.status & IPS_NAT_MASK &&
	    connstate_peer_may_be_local(&x->addresses, r))
		remove_nat(&r->entry);
	undo_peer_fin(r);
	if (r->entry.timeout < MIN_SECONDS)
		r->entry.timeout = MIN_SECONDS;
	vector_push(*x->records, *r);
}

static void add_entry(void *arg, const struct conntrack_entry *e)
{
	struct export *x = arg;
	struct connstate_record r = {.entry = *e, .kind = CONNSTATE_TRACKED, .sends = x->sends};

	if (e->tcp_state == TCP_CONNTRACK_TIME_WAIT || e->tcp_state == TCP_CONNTRACK_CLOSE ||
	    !connstate_ports_find(&x->ports, e->family, e->proto, connstate_socket_tuple(&r)))
		return;
	if (e->proto != IPPROTO_UDP || x->sends != CONNTRACK_REPLY || x->udp_clients++ < UDP_CLIENTS_MAX)
		add_record(x, &r);
}

static int add_entries(struct netd *n, struct export *x)
{
	int err = 0;

	x->is_tracking = x->ports.vips.n && conntrack_has_entries();
	if (!x->is_tracking)
		return 0;
	x->addresses = connstate_addresses_of(n);
	vector_each(vip, x->ports.vips)
		err = err ?: conntrack_each(&(struct conntrack_filter){*vip, x->sends}, add_entry, x);
	return err;
}

/*
 * To restore a half-closed connection, CRIU passes a FIN through the target's firewall, so the connection needs an entry
 * there even if it has none here. That FIN can pass twice, after which the entry is in TIME_WAIT while the socket is open.
 */
static void add_half_closed(struct export *x, const struct connstate_record *assumed)
{
	const struct conntrack_tuple *t = connstate_socket_tuple(assumed);
	struct connstate_record r = {.kind = CONNSTATE_TRACKED};

	if (!x->is_tracking || conntrack_find(assumed->entry.family, t, &r.entry) ||
	    r.entry.tcp_state != TCP_CONNTRACK_TIME_WAIT) {
		vector_push(*x->records, *assumed);
		return;
	}
	r.sends = memcmp(&r.entry.tuple[CONNTRACK_ORIGINAL], t, sizeof(*t)) ? CONNTRACK_REPLY
									    : CONNTRACK_ORIGINAL;
	r.entry.tcp_state = assumed->entry.tcp_state;
	add_record(x, &r);
}

static void add_socket(void *arg, const struct tcp_ecn_socket *s)
{
	struct export *x = arg;
	struct conntrack_tuple t = {.sport = s->key.lport, .dport = s->key.rport};
	const struct connstate_claim *claim;
	struct connstate_record r;

	memcpy(t.src, &s->key.laddr, sizeof(t.src));
	memcpy(t.dst, &s->key.raddr, sizeof(t.dst));
	claim = connstate_ports_find(&x->ports, s->key.family, IPPROTO_TCP, &t);
	if (!claim)
		return;
	r = connstate_assume(s->key.family, IPPROTO_TCP, &t, s->state, claim->sends);
	if (s->state != TCP_ESTABLISHED && s->state != TCP_SYN_SENT)
		add_half_closed(x, &r);
	r.kind = s->mode == TCP_ECN_ACCURATE ? CONNSTATE_ACCURATE_ECN : CONNSTATE_ECN;
	if (s->mode != TCP_ECN_NONE)
		vector_push(*x->records, r);
}

static int add_sockets(struct netd *n, struct export *x)
{
	struct tcp_ecn_programs *programs = dip_bpf_get_tcp_ecn(datapath_get_bpf(n->datapath));

	return programs && x->ports.vips.n ? tcp_ecn_each(programs, add_socket, x) : 0;
}

struct loopback_export {
	struct connstate_loopback loopback;
	struct connstate_records *records;
};

static void add_loopback_socket(void *arg, const struct sockdiag_sock *s)
{
	struct loopback_export *x = arg;
	const struct conntrack_tuple t = connstate_tuple_of(s);

	if (s->inode && connstate_loopback_has(&x->loopback, s))
		vector_push(*x->records, connstate_assume(s->addr.family, IPPROTO_TCP, &t, s->state,
							  connstate_loopback_direction(&x->loopback, s)));
}

/* Only half-closed connections need an entry before the restore; see add_half_closed(). */
int connstate_export_loopback(struct netd *n, const char *app, struct connstate_records *records)
{
	struct sockdiag *diag = datapath_get_sock_diag(n->datapath);
	struct loopback_export x = {.records = records};

	return connstate_loopback_begin(&x.loopback, diag, app)
		       ?: sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_CLOSING | 1U << TCP_CLOSE_WAIT,
					add_loopback_socket, &x);
}

int connstate_export_accepted(struct netd *n, const char *app, struct connstate_records *records)
{
	struct export x = {.ports = connstate_ports_of(n, app), .records = records, .sends = CONNTRACK_REPLY};
	const int err = add_entries(n, &x) ?: add_sockets(n, &x);

	connstate_addresses_free(&x.addresses);
	connstate_ports_free(&x.ports);
	return err;
}

int connstate_export_opened(struct netd *n, const char *app, struct connstate_records *records)
{
	struct export x = {
		.ports = connstate_ports_of(n, app), .records = records, .sends = CONNTRACK_ORIGINAL};
	const int err = x.ports.opens ? add_entries(n, &x) : 0;

	connstate_addresses_free(&x.addresses);
	connstate_ports_free(&x.ports);
	return err;
}
