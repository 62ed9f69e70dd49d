// SPDX-License-Identifier: GPL-2.0
/* Follows the replicated tables, and decides every CHECK_MS whether to lease or return blocks. */
#include "ephemeral_int.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/tables/records/suspended_table.h"

#define CHECK_MS	 200
#define FULL_CHECK_EVERY 10 /* every Nth check rereads the sysctls, which others may change */

static void on_soon(uv_timer_t *t);

void ephemeral_ports_unref(struct ephemeral_ports *s)
{
	if (--s->refs)
		return;
	for (int i = 0; i < 2; i++)
		if (s->sockstat[i] >= 0)
			close(s->sockstat[i]);
	free(s->groups);
	free(s);
}

void ephemeral_schedule_reservation_update(struct ephemeral_ports *s)
{
	s->stale = true;
	if (!s->stopped)
		uv_timer_start(&s->soon, on_soon, 0, 0);
}

static void block_insert(void *arg, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	const struct ephemeral_port_block_key *k = obj->key;

	if (obj->owner != ephemeral_own_node_number(s))
		return;
	s->state[k->number] = LEASED;
	ephemeral_schedule_reservation_update(s);
}

static void block_reset(void *arg)
{
	struct ephemeral_ports *s = arg;
	const struct kddm_object *obj;

	s->self = ephemeral_own_node_number(s);
	memset(s->state, NONE, sizeof(s->state));
	kddm_for_each(s->dp->netd->sets.blocks, obj) block_insert(s, obj);
	ephemeral_schedule_reservation_update(s);
}

static void read_range(struct ephemeral_ports *s)
{
	uint16_t low = s->low, high = s->high;

	source_range(&s->low, &s->high);
	s->stale |= low != s->low || high != s->high;
}

static void on_check(void *arg)
{
	struct ephemeral_ports *s = arg;
	struct datapath *dp = s->dp;
	unsigned int have, want;
	bool thorough;

	if (!dp->synced || !dp->lease_ns || s->submitting)
		return;
	ephemeral_ask_for_loopback_ports(s);
	thorough = s->looks++ % FULL_CHECK_EVERY == 0;
	if (!thorough && s->settled && !s->stale && !s->given_until && ephemeral_leases_are_needed(s) &&
	    ephemeral_count_netns_sockets(s) <= s->used)
		return;
	s->settled = false;
	/* Entries from a snapshot may have been applied before this node knew its number. */
	if (s->self != ephemeral_own_node_number(s))
		block_reset(s);
	s->counted = false;
	if (thorough)
		read_range(s);
	have = ephemeral_count_owned_blocks(s);
	if (!ephemeral_leases_are_needed(s)) {
		if (s->routed)
			ephemeral_ports_remove_kernel_config(dp);
		if (kddm_count_objects(dp->netd->sets.vips) || !s->knows_localhost)
			return;
		if (thorough) /* an earlier netd may have left its reservations */
			source_reserved_restore();
		if (have)
			ephemeral_return_blocks_to_cluster(s, true);
		return;
	}
	ephemeral_update_port_usage(s);
	ephemeral_expire_peer_reservations(s);
	ephemeral_start_wait_peers_applied_leases(s);
	if (s->stale || (thorough && s->trouble))
		ephemeral_configure_kernel(s);
	else if (s->routed && thorough)
		ephemeral_repair_reserved_ports_sysctl(s);
	want = ephemeral_desired_block_count(s);
	s->exhausted = have >= ephemeral_max_blocks_allowed(s);
	if (have < want)
		ephemeral_lease_more_blocks(s, want - have);
	else
		ephemeral_drain_surplus_blocks(s, ephemeral_count_surplus_blocks(s));
	s->settled = have >= want && !ephemeral_count_surplus_blocks(s) &&
		     ephemeral_count_usable_blocks(s) == have && !s->submitting;
}

static void block_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	uint8_t *state = &s->state[((const struct ephemeral_port_block_key *)obj->key)->number], was = *state;

	*state = NONE;
	block_insert(arg, obj);
	if (old->owner == obj->owner && was != NONE)
		*state = was;
}

static void block_remove(void *arg, const struct kddm_object *old)
{
	struct ephemeral_ports *s = arg;
	const struct ephemeral_port_block_key *k = old->key;

	if (s->state[k->number] == NONE)
		return;
	s->state[k->number] = NONE;
	ephemeral_schedule_reservation_update(s);
}

static const struct kddm_observer_ops block_linker = {
	.insert = block_insert,
	.update = block_update,
	.remove = block_remove,
	.reset = block_reset,
};

static void port_changed(void *arg, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	const struct port_claim_key *k = obj->key;

	if (k->vip != PORT_VIP_LOCAL && s->state[k->port / BLOCK_PORTS] == OURS)
		ephemeral_schedule_reservation_update(s);
}

static void port_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	port_changed(arg, obj);
}

static const struct kddm_observer_ops port_linker = {
	.insert = port_changed,
	.update = port_updated,
	.remove = port_changed,
};

static void suspension_ended(void *arg, const struct kddm_object *old)
{
	struct port_claim_key k;

	if (suspended_port(old, &k))
		port_changed(arg, &(struct kddm_object){.key = &k});
}

static const struct kddm_observer_ops suspended_linker = {.remove = suspension_ended};

static void flow_changed(void *arg, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	const struct tcp_flow_exception_key *k = obj->key;

	if (s->state[k->lport / BLOCK_PORTS] == OURS && obj->owner != ephemeral_own_node_number(s))
		ephemeral_schedule_reservation_update(s);
}

static void flow_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	flow_changed(arg, obj);
}

static const struct kddm_observer_ops flow_linker = {
	.insert = flow_changed,
	.update = flow_updated,
	.remove = flow_changed,
};

static void on_soon(uv_timer_t *t)
{
	on_check(t->data);
}

int ephemeral_ports_start(struct datapath *dp)
{
	struct ephemeral_ports *s = must(calloc(1, sizeof(*s)));
	int err;

	s->dp = dp;
	s->refs = 1;
	uv_timer_init(dp->netd->loop, &s->soon);
	s->soon.data = s;
	s->sockstat[0] = open("/proc/net/sockstat", O_RDONLY | O_CLOEXEC);
	s->sockstat[1] = open("/proc/net/sockstat6", O_RDONLY | O_CLOEXEC);
	s->look = (struct beat){.every_ms = CHECK_MS, .due = on_check, .arg = s};
	beat_start(&s->look);
	dp->ephemeral_ports = s;
	err = kddm_add_observer(dp->netd->sets.blocks, &block_linker, s);
	err = err ?: ephemeral_serve_loopback_ports(dp->netd);
	err = err ?: kddm_add_observer(dp->netd->sets.ports, &port_linker, s);
	err = err ?: kddm_add_observer(dp->netd->sets.suspended, &suspended_linker, s);
	return err ?: kddm_add_observer(dp->netd->sets.flows, &flow_linker, s);
}

static void on_closed(uv_handle_t *h)
{
	ephemeral_ports_unref(h->data);
}

void ephemeral_ports_stop(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;

	dp->ephemeral_ports = nullptr;
	if (!s)
		return;
	s->stopped = true;
	beat_stop(&s->look);
	ephemeral_forget_routes(s);
	uv_close((uv_handle_t *)&s->soon, on_closed);
}
