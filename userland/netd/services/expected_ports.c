// SPDX-License-Identifier: GPL-2.0
/*
 * Every node marks a service's TCP ports while the service still listens. The mark is therefore in place when the server
 * crashes, and on whichever node answers for the port after its claim has ended.
 */
#include "expected_ports.h"

#include <netinet/in.h>
#include <string.h>

#include "services_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/ports/datapath_expected.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/stamp_age.h"

#define RESTART_MS 30000 /* how long a port without a listener stays marked */
#define EXIT_MS	   3000	 /* a server that runs for this long after closing a port has given the port up */
#define CHAINS	   256

enum listener {
	LISTENER_NONE,
	LISTENER_CLOSED, /* a local server keeps the claim for its connections, and may listen again */
	LISTENER_LOCAL,
	LISTENER_REMOTE,
	LISTENER_FOREIGN, /* the port now belongs to something other than a service */
};

struct expected_port {
	struct expected_port *next;
	struct port_claim_key key; /* of the claim that was last seen */
	char service[APP_NAME_MAX], app[APP_NAME_MAX];
	bool is_marked;
	enum listener listener;
	uint64_t closed_ms; /* uv_now() since which there has been no listener, or 0 */
};

static struct netd *netd; /* NULL after expected_ports_stop() */
static struct expected_port *ports[CHAINS];
static uv_timer_t timer;

static struct expected_port **find_link(const struct port_claim_key *k)
{
	struct expected_port **link = &ports[k->port % CHAINS];

	while (*link && ((*link)->key.port != k->port || (*link)->key.vip != k->vip))
		link = &(*link)->next;
	return link;
}

static enum listener listener_of(const struct kddm_object *claim, const struct port_claim_record *v)
{
	struct app_record app;

	if (v->flags & PORT_PINNED)
		return LISTENER_FOREIGN;
	if (v->flags & (PORT_RING | PORT_SOURCE | PORT_QUIET) ||
	    !tables_read_app_record(&netd->sets, v->app, &app, nullptr))
		return LISTENER_NONE;
	if (!(app.flags & APP_SERVICE))
		return LISTENER_FOREIGN;
	if (claim->owner != member_own_node_number(netd->member))
		return LISTENER_REMOTE;
	return claims_port_has_listener(netd->claims, claim->key) ? LISTENER_LOCAL : LISTENER_CLOSED;
}

static void note_claim(const struct kddm_object *claim)
{
	const struct port_claim_key *k = claim->key;
	struct expected_port **link = find_link(k), *p = *link;
	struct port_claim_record v;
	enum listener listener;

	if (k->vip >= DATAPATH_VIPS || k->proto != IPPROTO_TCP)
		return;
	tables_copy_value_zero_padded(claim, &v, sizeof(v));
	listener = listener_of(claim, &v);
	if (listener == LISTENER_LOCAL || listener == LISTENER_REMOTE ||
	    (listener == LISTENER_CLOSED && !p)) {
		p = *link = p ?: must(calloc(1, sizeof(*p)));
		*p = (struct expected_port){.next = p->next, .key = *k, .listener = listener};
		memcpy(p->app, v.app, sizeof(p->app));
		memcpy(p->service, v.app, strcspn(v.app, "@"));
	} else if (p && p->listener == LISTENER_NONE) {
		p->listener = listener;
	}
}

/* Without a health check, an instance counts as running before it listens. */
static bool restarted_within(const char *name, const struct service_record *service, uint64_t ms)
{
	for (unsigned int i = 0; i < service->instances; i++) {
		const struct kddm_object *obj = service_find_instance(&netd->sets, name, i);
		const struct service_instance_record *v = obj ? obj->value : nullptr;

		if (!v || v->state != INSTANCE_RUNNING || stamp_age_ms(v->since_ms) <= ms)
			return true;
	}
	return false;
}

/* Returns false if the port can be forgotten. */
static bool update_mark(struct expected_port *p)
{
	const struct kddm_object *obj = service_find(&netd->sets, p->service);
	const uint64_t now = uv_now(netd->loop), closed_for = p->closed_ms ? now - p->closed_ms : 0;
	const bool is_kept = obj && instance_should_be_running(obj->value, 0) &&
			     p->listener != LISTENER_FOREIGN &&
			     vips_find_by_index(netd->datapath, p->key.vip) &&
			     service_deps_check_can_start(netd, p->service, nullptr) != ORDER_HALT;

	if (p->listener <= LISTENER_CLOSED && !p->closed_ms)
		p->closed_ms = now;
	p->is_marked = is_kept && closed_for < RESTART_MS &&
		       (closed_for < EXIT_MS || restarted_within(p->service, obj->value, closed_for));
	datapath_expect_listener(netd->datapath, &p->key, p->is_marked);
	return is_kept && (closed_for < RESTART_MS || p->listener == LISTENER_CLOSED);
}

static void update_all(uv_timer_t *t)
{
	const struct kddm_object *obj;

	for (int i = 0; i < CHAINS; i++)
		for (struct expected_port *p = ports[i]; p; p = p->next)
			p->listener = LISTENER_NONE;
	kddm_for_each(netd->sets.ports, obj) note_claim(obj);
	for (int i = 0; i < CHAINS; i++) {
		for (struct expected_port **link = &ports[i], *p; (p = *link);) {
			if (update_mark(p)) {
				link = &p->next;
				continue;
			}
			*link = p->next;
			free(p);
		}
	}
}

void expected_ports_update(void)
{
	if (netd && member_get_own_status(netd->member) == MEMBER_LIVE)
		uv_timer_start(&timer, update_all, 0, 0);
}

static bool needs_update(const struct expected_port *p)
{
	if (p->listener != LISTENER_LOCAL)
		return p->closed_ms;
	return !claims_port_has_listener(netd->claims, &p->key);
}

void expected_ports_poll(void)
{
	for (int i = 0; i < CHAINS; i++)
		for (const struct expected_port *p = ports[i]; p; p = p->next)
			if (needs_update(p))
				expected_ports_update();
}

void expected_ports_for_each(expected_port_fn *fn, void *arg)
{
	for (int i = 0; i < CHAINS; i++)
		for (const struct expected_port *p = ports[i]; p; p = p->next)
			if (p->is_marked)
				fn(arg, &p->key, p->service, p->app);
}

static void on_claim(void *arg, const struct kddm_object *obj)
{
	if (netd && kddm_count_objects(netd->sets.services))
		expected_ports_update();
}

static void on_claim_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_claim(arg, obj);
}

int expected_ports_start(struct netd *n)
{
	static const struct kddm_observer_ops claims = {
		.insert = on_claim, .update = on_claim_updated, .remove = on_claim};

	netd = n;
	uv_timer_init(n->loop, &timer);
	uv_unref((uv_handle_t *)&timer);
	return kddm_add_observer(n->sets.ports, &claims, nullptr);
}

void expected_ports_stop(void)
{
	netd = nullptr;
	uv_timer_stop(&timer);
}
