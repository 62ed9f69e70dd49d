// SPDX-License-Identifier: GPL-2.0
/* See homes.h. */
#include "homes.h"

#include <netinet/in.h>
#include <string.h>

#include "userland/lib/streams.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/vips.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/sets/nodes.h"
#include "userland/netd/streams/home_explain.h"
#include "userland/netd/streams/streams.h"

#define SETTLE_MS 10000 /* after the first question */

struct place {
	uint32_t node; /* 0: nobody listens there */
	bool moves;    /* it is not known yet where it will run */
	char app[APP_NAME_MAX];
};

/* Does an application of this home have this claim? */
static bool is_of(struct netd *n, const char *home, const struct port_key *k, struct place *out)
{
	const struct kddm_object *port = kddm_find(n->sets.ports, k, sizeof(*k));
	struct port_value v;
	struct app_value app;

	if (!port)
		return false;
	object_read(port, &v, sizeof(v));
	if (v.flags & PORT_SOURCE || !*v.app || !objects_app(&n->sets, v.app, &app, NULL) ||
	    strcmp(app_home(n, &app), home))
		return false;
	*out = (struct place){app.node, app.state == APP_MOVING || v.state == PORT_HOLD};
	memcpy(out->app, v.app, sizeof(out->app));
	return true;
}

/* It listens on the loopback of its node, or on the cluster's addresses, which the loopback leads to as well. */
static struct place find(struct netd *n, const char *home, uint8_t proto, uint16_t port)
{
	struct port_key k = {.proto = proto, .port = port, .vip = PORT_VIP_LOCAL};
	struct place p = {0};

	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		k.node = (uint16_t)node;
		if (is_of(n, home, &k, &p))
			return p;
	}
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		k.node = 0;
		if (is_of(n, home, &k, &p))
			return p;
		k.node = (uint16_t)member_find(n->member,
					       home); /* one of several servers, which began there */
		if (k.node && is_of(n, home, &k, &p))
			return p;
	}
	return p;
}

/* An application that has another home listens there on the loopback alone: that is not for those who know this one. */
static bool is_strange(struct netd *n, const char *home, uint32_t node, uint8_t proto, uint16_t port)
{
	const struct port_key k = {
		.proto = proto, .port = port, .vip = PORT_VIP_LOCAL, .node = (uint16_t)node};
	const struct kddm_object *obj = kddm_find(n->sets.ports, &k, sizeof(k));
	struct port_value v;
	struct app_value app;

	if (!obj)
		return false;
	object_read(obj, &v, sizeof(v));
	return *v.app && objects_app(&n->sets, v.app, &app, NULL) && strcmp(app_home(n, &app), home);
}

struct homes_way homes_way(struct netd *n, const char *home, uint8_t proto, uint16_t port)
{
	uint32_t node = n->member ? member_find(n->member, home) : 0; /* 0: a name that some share, or gone */
	struct place p = n->member ? find(n, home, proto, port) : (struct place){0};
	struct homes_way way = {.moves = p.moves, .node = p.node};

	memcpy(way.app, p.app, sizeof(way.app));
	if (!way.node && node && member_alive(n->member, node) && !is_strange(n, home, node, proto, port))
		way.node = node;
	return way;
}

static void answer(struct ctl_request *r, const char *state, const char *node)
{
	ctl_ok(r, json_pack("[{ss ss*}]", "state", state, "node", node));
}

/* Elections are short. Without a quorum nobody knows, and programs that call a port where nobody listens are not to wait for one. */
static bool is_early(const struct netd *n)
{
	static uint64_t since;

	since = since ?: uv_now(n->loop);
	return !apps_settled(n) && uv_now(n->loop) - since < SETTLE_MS;
}

static void ctl_port(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	const char *home = ctl_arg_string(args, "home", "", &bad);
	uint16_t port = (uint16_t)ctl_arg_int(args, "port", 0, 1, 65535, &bad);
	uint8_t proto = ctl_arg_bool(args, "udp", &bad) ? IPPROTO_UDP : IPPROTO_TCP;
	struct homes_way way;

	if (bad || !port) {
		ctl_fail(r, CTL_USAGE, "", "which port?");
		return;
	}
	way = homes_way(n, home, proto, port);
	if (way.moves || is_early(n))
		answer(r, "later", NULL);
	else if (!way.node || (!*way.app && way.node == member_self(n->member)))
		answer(r, "ended", NULL); /* who asks has looked on this node */
	else
		answer(r, "there", member_name(n->member, way.node));
}

/* ---- programs of the home want to reach those that are away -------------------------------------------- */

/* Or does one run here that has another home? It is told of that when it starts. */
bool homes_away(struct netd *n)
{
	const char *name = member_self_name(n->member);
	uint32_t self =
		member_find(n->member, name); /* netd may have just started: member_self() comes later */
	const struct kddm_object *obj;
	struct app_value v;

	if (strcmp(n->conf.streams, "follow")) /* localhost is that of each node */
		return false;
	kddm_for_each(n->sets.apps, obj)
	{
		object_read(obj, &v, sizeof(v));
		if ((strcmp(app_home(n, &v), name) == 0) != (v.node == self))
			return true;
	}
	return false;
}

static bool changed;
static int told = -1; /* what ssi-streams knows of that; -1: what an earlier netd has said is not known */

void homes_leave(void)
{
	told = -1;
}

static void app_inserted(void *arg, const struct kddm_object *obj)
{
	changed = true;
}

static void app_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	changed = true;
}

static void apps_reset(void *arg)
{
	changed = true;
}

static void apps_changed(void *arg, uint64_t index)
{
	struct netd *n = arg;
	bool away;

	if (!changed)
		return;
	changed = false;
	away = homes_away(n);
	if (told < 0 && !away)
		streams_tell_here(member_self_name(n->member), false); /* if one runs */
	else if (away != told)
		streams_wake(n);
	told = away;
}

static const struct kddm_linker app_linker = {
	.insert = app_inserted,
	.update = app_updated,
	.remove = app_inserted,
	.reset = apps_reset,
	.entry_done = apps_changed,
};

int homes_start(struct netd *n)
{
	ctl_register(n->ctl, "stream-port", CTL_ROOT | CTL_OFTEN, ctl_port, n);
	home_explain_start(n);
	return kddm_link(n->sets.apps, &app_linker, n);
}
