// SPDX-License-Identifier: GPL-2.0
/*
 * A claimed port opens only after its default responder has applied the claim, because that node would
 * otherwise reset the connections accepted here.
 *
 *   FREE --claim submitted--> HOLD --committed--> HOLD --responder applied--> RELEASING -> OWNED
 *                               \--claim failed--> state from the replicated table
 *
 * This node queues packets from before the default responder stops replying until the port opens.
 */
#include "datapath_opening.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/membership/rules/lease.h"
#include "userland/netd/membership/member.h"

/*
 * Timeout, to which a third of the lease is added. By then an unresponsive default responder has noticed
 * that it lags.
 */
#define RESPONDER_TIMEOUT_MS 1500

struct opening {
	struct opening *next;
	struct datapath *dp;
	struct port_claim_key key;
	bool waits; /* true: committed, waiting for the default responder; false: waiting for the commit */
	bool over;  /* cancelled; the callback only frees the entry */
};

static struct opening *find(const struct datapath *dp, const struct port_claim_key *k)
{
	struct opening *o = dp->openings;

	while (o && memcmp(&o->key, k, sizeof(*k)))
		o = o->next;
	return o;
}

/* If a callback is still pending, that callback frees the entry. */
static void end(struct datapath *dp, struct opening *o)
{
	struct opening **at = &dp->openings;

	while (*at != o)
		at = &(*at)->next;
	*at = o->next;
	o->over = true;
	if (!o->waits)
		free(o);
}

/* Starts queueing the port's packets. Returns NULL, with nothing changed, on failure. */
static struct opening *begin(struct datapath *dp, const struct vip *v, const struct port_claim_key *k,
			     const char *app)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(dp->bpf);
	uint32_t self = datapath_own_node_number(dp);
	struct opening *o;

	if (!dp->hold || hold_begin(dp->hold, datapath_hold_key_for_port(v, k), app))
		return nullptr;
	o = must(calloc(1, sizeof(*o)));
	o->dp = dp;
	o->key = *k;
	o->next = dp->openings;
	dp->openings = o;
	dip_port_slot_set_packet_hold(
		mem, v->slot, port_claim_key_is_udp(k), k->port, self, self,
		dip_port_slot_get(mem, v->slot, port_claim_key_is_udp(k), k->port).epoch);
	return o;
}

uint32_t datapath_port_remote_responder(struct datapath *dp, const struct port_claim_key *k)
{
	uint32_t lessee = dp->lessee[k->port / BLOCK_PORTS];
	uint32_t home = lessee
				?: dip_port_default_responder(dip_bpf_get_tables(dp->bpf),
							      port_claim_key_is_udp(k), k->port);

	return home == datapath_own_node_number(dp) ? 0 : home;
}

void datapath_port_delay_open_on_claim_submit(struct datapath *dp, const struct port_claim_key *k,
					      const char *app)
{
	const struct vip *v = datapath_port_get_exposed_vip(dp, k);

	if (v && datapath_port_remote_responder(dp, k) && !find(dp, k))
		begin(dp, v, k, app);
}

/* If the claim failed, the port has another owner or none, and its slot must be rewritten. */
void datapath_port_end_open_delay_unless_waiting(struct datapath *dp, const struct port_claim_key *k)
{
	struct opening *o = find(dp, k);

	if (!o || o->waits)
		return;
	end(dp, o);
	datapath_port_write_to_bpf(dp, k);
}

bool datapath_port_open_is_pending(const struct datapath *dp, const struct port_claim_key *k)
{
	return find(dp, k);
}

static void on_responder_applied(void *arg, int status)
{
	struct opening *o = arg;
	struct datapath *dp = o->dp;
	struct port_claim_key k = o->key;

	o->waits = false;
	if (o->over) {
		free(o);
		return;
	}
	end(dp, o);
	datapath_port_write_to_bpf(dp, &k);
	dp->events->claim_known(dp->netd);
}

bool datapath_port_delay_open_on_claim_commit(struct datapath *dp, const struct kddm_object *port)
{
	const struct port_claim_key *k = port->key;
	const struct vip *v = datapath_port_get_exposed_vip(dp, k);
	uint32_t home =
		v && port->owner == datapath_own_node_number(dp) ? datapath_port_remote_responder(dp, k) : 0;
	struct opening *o = find(dp, k);
	struct port_claim_record pv;
	unsigned int lease_ms;

	if (home && !o) { /* another node pinned the port to this node */
		tables_copy_value_zero_padded(port, &pv, sizeof(pv));
		o = begin(dp, v, k, pv.app);
	}
	if (home && o) {
		o->waits = true;
		lease_ms = member_get_setting_uint_or_default(dp->netd->member, "lease_ms", LEASE_MS_DEFAULT);
		kddm_wait_applied_on_nodes(dp->netd->kddm, port->version, &home, 1,
					   RESPONDER_TIMEOUT_MS + lease_ms / 3, on_responder_applied, o);
		return true;
	}
	datapath_port_cancel_delayed_open(dp, k);
	return false;
}

void datapath_port_cancel_delayed_open(struct datapath *dp, const struct port_claim_key *k)
{
	struct opening *o = find(dp, k);

	if (o)
		end(dp, o);
}

void datapath_ports_cancel_delayed_opens(struct datapath *dp)
{
	while (dp->openings)
		end(dp, dp->openings);
}
