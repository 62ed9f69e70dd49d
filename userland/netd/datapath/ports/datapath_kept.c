// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the connections of a checkpointed application alive.
 *
 * Each connection is an entry in the replicated table `flows` without an owner, so that it survives node
 * failures. All nodes silently drop its packets, and the peer keeps retransmitting. A node that restores
 * the application in time removes the entries once it runs. The leader removes expired entries, after which
 * the next packet gets a reset.
 */
#include "userland/netd/datapath/datapath_int.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/stamp_age.h"

#define POLL_MS	 200
#define KEPT_MAX 4096
/* maximum ports with kept connections */
#define PORTS_MAX 256
/* established and half-closed states */
#define STATES (1u << 1 | 1u << 4 | 1u << 5 | 1u << 8 | 1u << 9 | 1u << 11)

struct gathered {
	struct datapath *dp;
	const char *app;
	struct tcp_flow_exception_key *key;
	size_t n, size; /* elements used, bytes allocated */
};

static struct port_claim_key port_of(const struct tcp_flow_exception_key *f)
{
	return (struct port_claim_key){.vip = f->vip, .proto = IPPROTO_TCP, .port = f->lport};
}

static void gather(void *arg, const struct sockdiag_sock *s)
{
	struct gathered *g = arg;
	struct port_claim_key port;
	struct tcp_flow_exception_key k;

	if (!s->inode || !datapath_flow_key_from_socket(g->dp, s, &k))
		return;
	port = port_of(&k);
	if (!datapath_port_migrates_with_app(g->dp, &port, g->app) ||
	    datapath_socket_has_flow_exception(g->dp, s))
		return;
	g->key = grow(g->key, &g->size, g->n * sizeof(k), sizeof(k));
	g->key[g->n++] = k;
}

int datapath_kept_conns_add_to_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
				     uint64_t since_ms, uint64_t until_ms)
{
	struct tcp_flow_exception_record v = {.since_ms = since_ms, .until_ms = until_ms};
	struct gathered g = {.dp = dp, .app = app};
	int err = sockdiag_dump(dp->diag, IPPROTO_TCP, STATES, gather, &g);

	strncpy(v.app, app, sizeof(v.app) - 1);
	if (!err && g.n > KEPT_MAX)
		err = -E2BIG;
	for (size_t i = 0; i < g.n && !err; i++)
		err = kddm_put(b, dp->netd->sets.flows, &g.key[i], sizeof(g.key[i]), &v, sizeof(v), KDDM_ANY);
	free(g.key);
	return err ?: (int)g.n;
}

static bool is_kept(const struct kddm_object *obj, const char *app, uint64_t since_ms,
		    struct tcp_flow_exception_record *v)
{
	tables_copy_value_zero_padded(obj, v, sizeof(*v));
	return !obj->owner && v->since_ms == since_ms && !strcmp(v->app, app);
}

/* Sets the expiry of the kept connections, or removes them if `until_ms` is 0. */
static int change_kept(struct datapath *dp, struct kddm_batch *b, const char *app, uint64_t since_ms,
		       uint64_t until_ms)
{
	struct kddm_set *flows = dp->netd->sets.flows;
	const struct kddm_object *obj;
	struct tcp_flow_exception_record v;
	int n = 0, err = 0;

	kddm_for_each(flows, obj)
	{
		if (err || !is_kept(obj, app, since_ms, &v))
			continue;
		v.until_ms = until_ms;
		err = until_ms ? kddm_put(b, flows, obj->key, obj->key_len, &v, sizeof(v), obj->version)
			       : kddm_remove(b, flows, obj->key, obj->key_len, KDDM_ANY);
		n++;
	}
	return err ?: n;
}

int datapath_kept_conns_renew_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
				       uint64_t since_ms, uint64_t until_ms)
{
	return change_kept(dp, b, app, since_ms, until_ms);
}

int datapath_kept_conns_remove_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
					uint64_t since_ms)
{
	return change_kept(dp, b, app, since_ms, 0);
}

static bool added(const struct port_claim_key *seen, size_t n, const struct port_claim_key *k)
{
	for (size_t i = 0; i < n; i++)
		if (!memcmp(&seen[i], k, sizeof(*k)))
			return true;
	return false;
}

int datapath_kept_conns_claim_ports_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
					     uint64_t since_ms)
{
	uint16_t self = (uint16_t)datapath_own_node_number(dp);
	struct port_claim_record pv = {
		.node = self, .next = self, .state = PORT_HOLD, .since_ms = datapath_unix_time_ms()};
	struct port_claim_key seen[PORTS_MAX];
	const struct kddm_object *obj;
	struct tcp_flow_exception_record v;
	size_t n = 0;
	int err = 0;

	strncpy(pv.app, app, sizeof(pv.app) - 1);
	kddm_for_each(dp->netd->sets.flows, obj)
	{
		struct port_claim_key k = port_of(obj->key);

		if (err || !is_kept(obj, app, since_ms, &v) || added(seen, n, &k))
			continue;
		if (n == PORTS_MAX)
			return -E2BIG;
		seen[n++] = k;
		err = kddm_put_and_take_ownership(b, dp->netd->sets.ports, &k, sizeof(k), &pv, sizeof(pv),
						  KDDM_ABSENT, self);
	}
	return err;
}

int datapath_kept_conns_release_ports_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record pv;
	int n = 0;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (pv.state == PORT_HOLD && obj->owner == datapath_own_node_number(dp) &&
		    !strcmp(pv.app, app))
			n += !kddm_remove(b, dp->netd->sets.ports, obj->key, obj->key_len, obj->version);
	}
	return n;
}

/* ---- expiry ---- */

void datapath_kept_conns_arm_expiry_timer(struct datapath *dp, const struct kddm_object *obj)
{
	if (!obj->owner && !uv_is_active((uv_handle_t *)&dp->kept_look))
		uv_timer_start(&dp->kept_look, datapath_kept_conns_remove_expired, POLL_MS, POLL_MS);
}

/* The leader removes expired entries. The node that restored the application removes the others. */
static bool should_remove(struct datapath *dp, const struct tcp_flow_exception_record *v)
{
	return (v->until_ms <= v->since_ms + stamp_age_ms(v->since_ms) &&
		member_is_leader(dp->netd->member)) ||
	       dp->events->kept_over(dp->netd, v->app);
}

/* The version check prevents removing an entry that a restore renews at the same time. */
void datapath_kept_conns_remove_expired(uv_timer_t *t)
{
	struct datapath *dp = t->data;
	struct kddm_batch *b = kddm_batch_new(dp->netd->kddm, false);
	const struct kddm_object *obj;
	struct tcp_flow_exception_record v;
	size_t kept = 0, n = 0;

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		if (obj->owner)
			continue;
		kept++;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (n < KDDM_BATCH_MAX && should_remove(dp, &v))
			n += !kddm_remove(b, dp->netd->sets.flows, obj->key, obj->key_len, obj->version);
	}
	if (!kept)
		uv_timer_stop(t);
	if (n)
		kddm_batch_submit(b, nullptr, nullptr);
	else
		kddm_batch_free(b);
}
