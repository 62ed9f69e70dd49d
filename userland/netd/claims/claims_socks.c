// SPDX-License-Identifier: GPL-2.0
/*
 * The table of listening and bound application sockets. Events keep it up to date. A sock_diag dump
 * corrects it at startup, after lost events, and before a claim is released.
 */
#include "claims_int.h"

#include <netinet/in.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/claims/claims_owner.h"

static struct claims_listening_socket **sock_at(struct port_claims_subsystem *c, uint64_t cookie)
{
	struct claims_listening_socket **at = &c->chain[cookie % CLAIMS_CHAINS];

	while (*at && (*at)->cookie != cookie)
		at = &(*at)->next;
	return at;
}

struct claims_listening_socket *claims_socket_table_find_by_cookie(struct port_claims_subsystem *c,
								   uint64_t cookie)
{
	return *sock_at(c, cookie);
}

/* ---- sockets ---- */
static bool closed_recently(const struct port_claims_subsystem *c, uint64_t cookie)
{
	for (int i = 0; i < CLAIMS_ENDED; i++)
		if (c->ended[i] == cookie)
			return true;
	return false;
}

static void chain_port(struct port_claims_subsystem *c, struct claims_listening_socket *s)
{
	struct claims_listening_socket **head = &c->by_port[s->port % CLAIMS_CHAINS];

	s->next_port = *head;
	*head = s;
}

static void unchain_port(struct port_claims_subsystem *c, struct claims_listening_socket *s)
{
	struct claims_listening_socket **at = &c->by_port[s->port % CLAIMS_CHAINS];

	while (*at != s)
		at = &(*at)->next_port;
	*at = s->next_port;
}

static void sock_remove(struct port_claims_subsystem *c, struct claims_listening_socket **at)
{
	struct claims_listening_socket *s = *at;

	*at = s->next;
	unchain_port(c, s);
	claims_reuseport_on_socket_changed(c, s);
	claims_mark_socket_ports_for_reconcile(c, s);
	free(s);
}

static void sock_end(struct port_claims_subsystem *c, uint64_t cookie)
{
	struct claims_listening_socket **at = sock_at(c, cookie);

	c->ended[c->n_ended++ % CLAIMS_ENDED] = cookie;
	c->ended_at = uv_now(c->netd->loop);
	if (*at)
		sock_remove(c, at);
}

static void sock_insert(struct port_claims_subsystem *c, struct claims_listening_socket probe)
{
	struct claims_listening_socket **at = sock_at(c, probe.cookie), *s = *at;

	if (!s) {
		s = must(calloc(1, sizeof(*s)));
		*at = s;
	} else {
		probe.next = s->next;
		unchain_port(c, s);
	}
	*s = probe;
	s->restricted = claims_read_listen_list(s->app, &s->listen) && ipaddr_any(&s->addr);
	/* With `--listen localhost`, a loopback claim leads the clients on other nodes to the socket. */
	s->loopback |= s->restricted && !s->listen.family[0];
	c->unresolved |= s->resolve;
	chain_port(c, s);
	claims_reuseport_on_socket_changed(c, s);
	claims_mark_socket_ports_for_reconcile(c, s);
}

int claims_socket_table_add_expected(struct port_claims_subsystem *c,
				     const struct claims_listening_socket *probe, bool six, const void *addr)
{
	struct claims_listening_socket s = *probe;

	s.addr = ipaddr_of(six ? DIP_INET6 : DIP_INET, addr);
	if (ipaddr_loopback(&s.addr))
		return -EINVAL;
	s.resolve = !s.pid;
	sock_insert(c, s);
	return 0;
}

void claims_socket_table_remove_expected(struct port_claims_subsystem *c, uint64_t cookie)
{
	struct claims_listening_socket **at = sock_at(c, cookie);

	if (*at && (*at)->expected_ms)
		sock_remove(c, at);
}

void claims_socket_table_expire_expected(struct port_claims_subsystem *c, uint64_t now_ms)
{
	for (int i = 0; i < CLAIMS_CHAINS; i++) {
		struct claims_listening_socket **at = &c->chain[i];

		while (*at) {
			if ((*at)->expected_ms && (*at)->expected_ms < now_ms)
				sock_remove(c, at);
			else
				at = &(*at)->next;
		}
	}
}

static void sock_begin(struct port_claims_subsystem *c, const struct dip_event *ev)
{
	const struct claims_listening_socket *known = *sock_at(c, ev->cookie);
	struct claims_listening_socket s;
	bool fresh = !known;

	if (!claims_parse_listener_from_socket_event(ev, known, claims_netd_is_in_nested_pid_ns(), &s) ||
	    !claims_find_app_of_cgroup(ev->cgroup, s.app))
		return;
	sock_insert(c, s);
	/* Ignore the sockets that CRIU creates to probe kernel features. */
	if (fresh && s.loopback && ev->proto == IPPROTO_TCP && strcmp(s.comm, "criu"))
		c->events->local(c->netd, s.app, s.proto, s.port);
}

void claims_socket_table_on_event(struct port_claims_subsystem *c, const struct dip_event *ev)
{
	char app[APP_NAME_MAX];

	switch (ev->type) {
	case DIP_EV_LISTEN:
	case DIP_EV_BIND:
		if (ev->type == DIP_EV_BIND && ev->proto == IPPROTO_TCP)
			claims_on_unclaimed_source_port(c, ev);
		else
			sock_begin(c, ev);
		break;
	case DIP_EV_UNLISTEN:
	case DIP_EV_UNBIND:
		sock_end(c, ev->cookie);
		break;
	case DIP_EV_REFUSED:
		if (!claims_find_app_of_cgroup(ev->cgroup, app))
			strcpy(app, "?");
		claims_report_refusal(c, app, ev->pid, ev->comm, ev->proto, ev->port);
		break;
	}
}

static bool is_ephemeral(uint16_t port)
{
	_fclose_ FILE *f = fopen("/proc/sys/net/ipv4/ip_local_port_range", "re");
	unsigned int low = 32768, high = 60999;

	if (f && fscanf(f, "%u %u", &low, &high) != 2)
		low = 32768;
	return port >= low && port <= high;
}

/*
 * A dump does not show whether a socket was bound to port 0. A socket that already has a claim is a server
 * socket, unless the claim is for a migrated source port.
 */
static bool has_claim(const struct port_claims_subsystem *c, const struct claims_listening_socket *s)
{
	struct port_claim_key k = {.proto = s->proto, .port = s->port};
	const struct kddm_object *obj;
	struct port_claim_record v;

	k.node = claims_lb_get_app_backend_id(c, s->app);
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		obj = kddm_find_object(c->netd->sets.ports, &k, sizeof(k));
		if (!obj)
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (!strcmp(v.app, s->app) && !(v.flags & PORT_SOURCE))
			return true;
	}
	return false;
}

static void scan_fn(void *arg, const struct sockdiag_sock *d)
{
	struct port_claims_subsystem *c = arg;
	struct claims_listening_socket *known = *sock_at(c, d->cookie);
	struct claims_listening_socket s = {
		.cookie = d->cookie,
		.cgroup = d->cgroup,
		.proto = d->proto,
		.port = d->port,
		.inode = d->inode,
		.addr = d->addr,
		.loopback = ipaddr_loopback(&d->addr),
		.only6 = d->only6,
		.seen = true,
		.unannounced = true,
		.resolve = true,
	};

	/* A terminated application must not take its ports from its replacement. */
	if (known) {
		known->seen = !c->events->terminated(known->app);
		known->expected_ms = 0;
		return;
	}
	if (!d->port || closed_recently(c, d->cookie) || !claims_find_app_of_cgroup(d->cgroup, s.app) ||
	    c->events->terminated(s.app))
		return;
	/* Skip client sockets, because no event reports when they close. */
	if (d->proto == IPPROTO_UDP && (ipaddr_any(&s.addr) || d->rport) && is_ephemeral(d->port) &&
	    !has_claim(c, &s))
		return;
	sock_insert(c, s);
}

void claims_socket_table_rescan_kernel(struct port_claims_subsystem *c)
{
	struct sockdiag *diag = datapath_get_sock_diag(c->netd->datapath);
	struct claims_listening_socket *s;
	int i, err;

	claims_for_each(c, i, s) s->seen = false;
	err = sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_LISTEN, scan_fn, c)
		      ?: sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, scan_fn, c);
	if (err && !c->unread)
		log_err("cannot list sockets (%s): this node keeps all its port claims; see `netctl check`",
			strerror(-err));
	c->unread = err;
	if (err)
		return;
	for (i = 0; i < CLAIMS_CHAINS; i++) {
		struct claims_listening_socket **at = &c->chain[i];

		while ((s = *at)) {
			if (s->seen || s->expected_ms) {
				at = &s->next;
				continue;
			}
			sock_remove(c, at);
		}
	}
}

void claims_socket_table_clear(struct port_claims_subsystem *c)
{
	struct claims_listening_socket *s;

	for (int i = 0; i < CLAIMS_CHAINS; i++) {
		while ((s = c->chain[i])) {
			c->chain[i] = s->next;
			free(s);
		}
		c->by_port[i] = nullptr;
	}
}
