// SPDX-License-Identifier: GPL-2.0
/*
 * Destroys time-wait sockets whose address pair may be in use on another node (Linux 6.5 and later). The kernel keeps
 * such a socket for a minute. If the newer connection then arrives on this node, the socket prevents its restore. If
 * the connection's node fails, the socket answers the client with an ACK instead of a reset.
 * The closed sockets that an aborted migration leaves behind a fence (socket_fence.h) are in the way likewise.
 */
#include "userland/netd/datapath/datapath_int.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include <ssi/dip_steer.h>

#include "userland/lib/util/grow.h"

#define FIN_WAIT1   4
#define FIN_WAIT2   5
#define TIME_WAIT   6
#define WAITING	    (1u << FIN_WAIT2 | 1u << TIME_WAIT)
#define SWEEPS	    2	  /* the first one may come before the processes have exited */
#define DESTROY_MAX 32768 /* per call; many more would take long enough to lose the lease */

struct selection {
	struct datapath *dp;
	const char *app;
	uint64_t cgroup;
	bool (*selects)(const struct selection *w, const struct sockdiag_sock *s);
	struct sockdiag_sock *sock;
	size_t n, size; /* elements used, bytes allocated */
};

static void gather(void *arg, const struct sockdiag_sock *s)
{
	struct selection *w = arg;

	/* A socket that still has a cgroup is not a time-wait socket. Destroying it sends a reset. */
	if (s->inode || (s->cgroup && s->state != FIN_WAIT1) || w->n == DESTROY_MAX || !w->selects(w, s))
		return;
	w->sock = grow(w->sock, &w->size, w->n * sizeof(*s), sizeof(*s));
	w->sock[w->n++] = *s;
}

static void destroy_selected(struct selection *w, uint32_t states)
{
	sockdiag_dump(w->dp->diag, IPPROTO_TCP, states, gather, w);
	for (size_t i = 0; i < w->n; i++)
		sockdiag_destroy(w->dp->diag, &w->sock[i]); /* may fail if the socket has expired meanwhile */
	free(w->sock);
}

/* ---- address pairs that other nodes serve ---- */

/* A socket in FIN_WAIT2 is kept while its client can reach it, because that client may still be reading. */
static bool is_stray(const struct selection *w, const struct sockdiag_sock *s)
{
	const struct dip_table_pointers *mem = dip_bpf_get_tables(w->dp->bpf);
	const struct dip_tables t = {mem->conf, mem->ports, mem->flows, mem->flow_mask, mem->groups};
	const struct dip_flow f = {.raddr = ipaddr_dip(&s->raddr),
				   .laddr = ipaddr_dip(&s->addr),
				   .rport = htons(s->rport),
				   .lport = htons(s->port),
				   .family = s->addr.family,
				   .proto = DIP_PROTO_TCP,
				   .flags = DIP_F_ADDR};
	const struct dip_result r = dip_steer(&t, &f, 0); /* at time 0, no lease or promise has expired */

	if (datapath_socket_has_flow_exception(w->dp, s) || r.reason == DIP_R_LEASE_EXPIRED)
		return false;
	if (s->state == FIN_WAIT1) /* the data path drops its reset */
		return r.verdict == DIP_DROP;
	if (r.verdict == DIP_LOOK)
		return r.reason != DIP_R_GROUP_FIRST && s->state == TIME_WAIT;
	return r.verdict == DIP_DROP || r.reason == DIP_R_HOME;
}

void datapath_destroy_stray_time_wait_sockets(struct datapath *dp)
{
	if (dp->synced && dp->bpf)
		destroy_selected(&(struct selection){.dp = dp, .selects = is_stray},
				 WAITING | 1u << FIN_WAIT1);
}

/* ---- pre-copied sockets ---- */

static bool is_in_cgroup(const struct selection *w, const struct sockdiag_sock *s)
{
	return s->cgroup == w->cgroup;
}

void datapath_destroy_fenced_sockets(struct datapath *dp, uint64_t cgroup)
{
	destroy_selected(&(struct selection){.dp = dp, .cgroup = cgroup, .selects = is_in_cgroup},
			 1u << FIN_WAIT1);
}

void datapath_expect_fenced_sockets(struct datapath *dp)
{
	dp->sweeps = 0;
}

void datapath_sweep_fenced_sockets(struct datapath *dp)
{
	if (!dp->synced || !dp->bpf || !dp->lease_ns || dp->sweeps == SWEEPS)
		return;
	dp->sweeps++;
	destroy_selected(&(struct selection){.dp = dp, .selects = is_stray}, 1u << FIN_WAIT1);
}

/* ---- source ports that return to this node ---- */

/* Returns true if the claim is a source port that migrates to this node with the application. */
static bool brings_source(const struct datapath *dp, const struct kddm_object *obj, const char *app)
{
	struct port_claim_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return v.state == PORT_HOLD && v.next == datapath_own_node_number(dp) && v.flags & PORT_SOURCE &&
	       !strcmp(v.app, app);
}

static bool brings_sources(const struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (brings_source(dp, obj, app))
			return true;
	}
	return false;
}

static bool has_arriving_source_port(const struct selection *w, const struct sockdiag_sock *s)
{
	const struct kddm_object *obj;
	struct port_claim_key port;
	struct tcp_flow_exception_key k;

	if (!datapath_flow_key_from_socket(w->dp, s, &k))
		return false;
	port = (struct port_claim_key){.vip = k.vip, .proto = IPPROTO_TCP, .port = k.lport};
	obj = kddm_find_object(w->dp->netd->sets.ports, &port, sizeof(port));
	return obj && brings_source(w->dp, obj, w->app);
}

void datapath_destroy_time_wait_sockets(struct datapath *dp, const char *app)
{
	if (brings_sources(dp, app)) /* avoid a needless socket dump during the freeze */
		destroy_selected(
			&(struct selection){.dp = dp, .app = app, .selects = has_arriving_source_port},
			WAITING);
}
