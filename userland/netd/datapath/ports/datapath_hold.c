// SPDX-License-Identifier: GPL-2.0
/*
 * Timing of packet queueing for migrating applications. The replicated table `ports` determines which nodes
 * queue and which node opens a port. The migration code on both nodes decides when.
 */
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/datapath_int.h"

#include <stdlib.h>
#include <string.h>

#include "userland/netd/ctl/losses.h"
#include "userland/netd/system/hold/reinject.h"

struct deferred {
	struct deferred *next;
	char app[APP_NAME_MAX];
	bool late;	 /* the source keeps accepting packets until the target queues */
	bool keeps;	 /* the source also queues after the switchover, because the application can return */
	uint8_t *queued; /* saved contents of the socket queues, or NULL */
	size_t n_queued;
};

static struct deferred *find(const struct datapath *dp, const char *app)
{
	struct deferred *d = dp->deferred;

	while (d && strcmp(d->app, app))
		d = d->next;
	return d;
}

bool datapath_has_hold_queue(const struct datapath *dp)
{
	return dp->hold;
}

bool datapath_hold_is_release_deferred(const struct datapath *dp, const char *app)
{
	return find(dp, app);
}

bool datapath_hold_is_start_postponed(const struct datapath *dp, const char *app)
{
	const struct deferred *d = find(dp, app);

	return d && d->late;
}

void datapath_hold_postpone_start(struct datapath *dp, const char *app)
{
	struct deferred *d;

	datapath_hold_defer_release(dp, app);
	d = find(dp, app);
	if (d)
		d->late = d->keeps = true;
}

bool datapath_hold_outlasts_switchover(const struct datapath *dp, const char *app)
{
	const struct deferred *d = find(dp, app);

	return d && d->keeps;
}

void datapath_hold_end_on_source(struct datapath *dp, const char *app)
{
	struct deferred *d = find(dp, app);
	const struct kddm_object *obj;
	struct port_claim_record pv;

	if (!d || !d->keeps)
		return;
	d->keeps = false;
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (pv.node != datapath_own_node_number(dp) && !strcmp(pv.app, app))
			datapath_port_write_to_bpf(dp, obj->key);
	}
}

/* After the switchover, a director sends to the target, which copies no packets of a load-balanced port back. */
bool datapath_hold_has_all_packets(struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;
		const struct vip *v = datapath_port_get_exposed_vip(dp, k);

		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (v && pv.node == datapath_own_node_number(dp) && !strcmp(pv.app, app) &&
		    ((k->node && director_get_vip_bpf_flags(dp, v)) ||
		     !datapath_hold_outlasts_switchover(dp, app)))
			return false;
	}
	return dp->hold;
}

void datapath_hold_start_now(struct datapath *dp, const char *app)
{
	struct deferred *d = find(dp, app);
	const struct kddm_object *obj;
	struct port_claim_record pv;

	if (!d || !d->late)
		return;
	d->late = false;
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (pv.state == PORT_HOLD && pv.node == datapath_own_node_number(dp) && !strcmp(pv.app, app))
			datapath_port_write_to_bpf(dp, obj->key);
	}
}

void datapath_hold_defer_release(struct datapath *dp, const char *app)
{
	struct deferred *d;

	if (find(dp, app) || strlen(app) >= sizeof(d->app))
		return;
	d = must(calloc(1, sizeof(*d)));
	strcpy(d->app, app);
	d->next = dp->deferred;
	dp->deferred = d;
}

void datapath_hold_set_saved_packets(struct datapath *dp, const char *app, uint8_t *queued, size_t size)
{
	struct deferred *d;

	datapath_hold_defer_release(dp, app);
	d = find(dp, app);
	if (!d) {
		free(queued);
		return;
	}
	free(d->queued);
	d->queued = queued;
	d->n_queued = size;
}

/*
 * Lets injected packets reach the application's sockets while new packets are still queued. Load-balanced
 * ports are already in that state.
 */
static void open_for_injection(struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;
		const struct vip *v = datapath_port_get_exposed_vip(dp, k);

		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (v && !k->node && !strcmp(pv.app, app) && pv.state == PORT_OWNED &&
		    pv.node == datapath_own_node_number(dp))
			datapath_port_write_owner_to_bpf(dp, v, k, &pv, obj->epoch,
							 hold_is_held(dp->hold,
								      datapath_hold_key_for_port(v, k)));
	}
}

static void inject_saved_queues(struct datapath *dp, const struct deferred *d)
{
	static const char remedy[] = "the affected clients must repeat their requests";
	struct reinject_loss_counts lost;

	if (!dp->hold || !dp->bpf) {
		loss_report(
			d->app, KIND_CONNECTIONS, "see `netctl check`",
			"unread datagrams and unaccepted connections were lost: the node has no hold queue");
		return;
	}
	open_for_injection(dp, d->app);
	datapath_expect_half_open_conns(dp, d->queued, d->n_queued);
	lost = reinject_saved_packets(dp->bpf, dp->diag, hold_ifindex(dp->hold), d->queued, d->n_queued);
	if (lost.datagrams)
		loss_report(d->app, KIND_CONNECTIONS, remedy, "%u unread datagrams were lost: %s",
			    lost.datagrams, strerror(-lost.error));
	if (lost.connections)
		loss_report(d->app, KIND_CONNECTIONS, remedy,
			    "%u connections that waited for accept() were lost: %s", lost.connections,
			    strerror(-lost.error));
}

void datapath_hold_release_packets(struct datapath *dp, const char *app)
{
	struct deferred **at = &dp->deferred, *d;
	const struct kddm_object *obj;
	struct port_claim_record pv;

	dp->events->settle(dp->netd, app);
	datapath_hold_end_on_source(dp, app);
	while ((d = *at) && strcmp(d->app, app))
		at = &d->next;
	if (d) {
		*at = d->next;
		if (d->queued)
			inject_saved_queues(dp, d);
		free(d->queued);
		free(d);
	}
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (!strcmp(pv.app, app) && pv.state == PORT_OWNED && pv.node == datapath_own_node_number(dp))
			datapath_port_write_to_bpf(dp, obj->key);
	}
}

void datapath_hold_free_deferral_records(struct datapath *dp)
{
	struct deferred *d;

	while ((d = dp->deferred)) {
		dp->deferred = d->next;
		free(d->queued);
		free(d);
	}
}

void datapath_hold_get_stats(struct datapath *dp, const char *app, struct hold_stats *out)
{
	*out = (struct hold_stats){};
	if (dp->hold)
		hold_stats(dp->hold, app, out);
}
