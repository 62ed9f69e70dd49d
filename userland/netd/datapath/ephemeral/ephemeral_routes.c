// SPDX-License-Identifier: GPL-2.0
/* Makes the exposed VIPs the source addresses of the applications; see system/vip/source_route.h. */
#include "ephemeral_int.h"

#include <stdlib.h>

#include "userland/netd/system/bpf/dip_sources.h"
#include "userland/netd/system/net/undo.h"

#define REROUTED_MS 200

static_assert(SOURCE_NICS_MAX >= VIP_UPLINKS_MAX, "a source_vip needs an element for each uplink");

static void on_rerouted_check(void *arg)
{
	struct ephemeral_ports *s = arg;

	if (s->dp->bpf && dip_sources_take_rerouted(s->dp->bpf))
		source_route_invalidate(s->dp->rtnl, &s->routes);
}

void ephemeral_forget_routes(struct ephemeral_ports *s)
{
	beat_stop(&s->rerouted);
	free(s->routes.plan.at);
	s->routes = (struct source_routes){.vips = s->vips};
	s->routes_current = false;
}

int ephemeral_set_routes(struct ephemeral_ports *s)
{
	struct source_routes *routes = &s->routes;
	struct datapath *dp = s->dp;
	/* The routes of a previous netd run its program, whose flag this netd cannot read. */
	bool renew = !routes->n_vips;
	int err;

	if (s->routes_current)
		return 0;
	ephemeral_forget_routes(s);
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (!v->exposed)
			continue;
		s->vips[routes->n_vips] = (struct source_vip){
			vip_ip_address(v), v->link.index, v->outside ? v->own : (struct ipaddr){}, v->slot};
		for (size_t k = 0; k < v->n_uplinks; k++)
			s->vips[routes->n_vips].uplinks[k] = v->uplinks[k].link.index;
		routes->n_vips++;
	}
	routes->reroute_fd = dip_sources_reroute_fd(dp->bpf);
	err = source_plan_read(dp->rtnl, s->vips, routes->n_vips, &routes->plan);
	undo_arp_announce(dp->rtnl, routes->plan.siblings, routes->plan.n_siblings);
	err = err ?: dip_sources_set(dp->bpf, &routes->plan);
	err = err ?: source_route_set(dp->rtnl, routes, renew);
	s->routes_current = !err;
	s->rerouted = (struct beat){.every_ms = REROUTED_MS, .due = on_rerouted_check, .arg = s};
	beat_start(&s->rerouted);
	return err;
}

int ephemeral_clear_routes(struct datapath *dp)
{
	if (dp->ephemeral_ports)
		ephemeral_forget_routes(dp->ephemeral_ports);
	if (dp->bpf)
		dip_sources_set(dp->bpf, &(struct source_plan){});
	undo_arp_announce(dp->rtnl, nullptr, 0);
	return source_route_clear(dp->rtnl);
}
