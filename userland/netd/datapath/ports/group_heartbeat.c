// SPDX-License-Identifier: GPL-2.0
/*
 * Heartbeats between the backends of a load-balanced port, so that new clients of a failed node need not
 * wait for its lease to expire.
 *
 * Every PULSE_MS, each node sends a heartbeat to its partners: the other backends, the director and the
 * backup director. A partner that has not been heard for UNREACHABLE_MS is considered unreachable. Its backup
 * backends (tables/records/port_ring.h) then accept its new clients and record those buckets in the ring, and
 * forwarding nodes bypass it.
 *
 * The partner may still be alive, and must then not reset connections that it does not know. Each heartbeat
 * reply therefore carries a promise: for the given time, the sender will not consider any node unreachable,
 * and its rings record all buckets it has taken over. A node that lacks a current promise from any partner
 * for its own ring version stops sending resets (dip_group.doubt_at). The kernel checks that deadline, so
 * it also applies if netd hangs. If two nodes answer the same SYN, the one whose SYN-ACK is acknowledged
 * keeps the client.
 *
 * A node without partners sends no heartbeats.
 */
#include "group_heartbeat.h"

#include <stdlib.h>
#include <sys/param.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/bpf/dip_groups.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/port_ring.h"

#define PULSE_MS       50
#define UNREACHABLE_MS 200
#define MARGIN_MS      20 /* the receiver shortens a promise by this much, as jiffies are coarse */
#define CALLS_MAX      4  /* maximum unanswered heartbeats per partner */
#define CALL_MS	       1000
#define WRITE_MS       5000
#define MS	       1000000ull

enum partner_state {
	PARTNER_NONE,
	PARTNER_FORMER,	 /* kept until it confirms the removal; a cut-off director may still bypass nodes */
	PARTNER_UNHEARD, /* no heartbeat yet; it may not know this node, and may still send resets */
	PARTNER_HEARD,
	PARTNER_SILENT,
};

/* All times are uv_hrtime() values. */
struct partner {
	enum partner_state state;
	unsigned int calls;  /* heartbeats without a reply yet */
	unsigned int missed; /* intervals since it was heard; counted because this node may stall */
	uint64_t heard_ns;
	uint64_t promise_ns; /* expiry of its promise */
	uint64_t rings;	     /* newest_ring() value that the promise applies to */
};

struct group_heartbeat {
	struct datapath *dp; /* NULL after group_heartbeat_stop() */
	uv_timer_t timer;
	int refs;	       /* held by the timer and by pending operations */
	bool tells;	       /* a ring write is in flight */
	uint64_t silent_ns;    /* last time that a partner was unreachable; 0 if never */
	uint64_t promised_ns;  /* expiry of the latest promise that this node made */
	uint64_t rings;	       /* cached newest_ring() */
	uint64_t bypassing;    /* cached list_bypassing() */
	uint64_t bypassing_ns; /* last time that none of those groups had left the list */
	size_t n;
	uint16_t node[NODES_MAX]; /* the n partners, including former ones */
	struct partner of[NODES_MAX + 1];
};

static void put(struct group_heartbeat *p)
{
	if (!--p->refs)
		free(p);
}

bool group_heartbeat_silent(const struct datapath *dp, uint32_t node)
{
	return dp->groups.pulse && node <= NODES_MAX && dp->groups.pulse->of[node].state == PARTNER_SILENT;
}

bool group_heartbeat_missed(const struct datapath *dp, uint64_t ms)
{
	const struct group_heartbeat *p = dp->groups.pulse;

	return p && p->silent_ns && uv_hrtime() - p->silent_ns < ms * MS;
}

/* ---- promises ---- */

static uint64_t newest_ring(const struct datapath *dp)
{
	const struct kddm_object *obj;
	uint64_t newest = 0;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (port_object_is_ring(obj) && obj->version > newest)
			newest = obj->version;
	}
	return newest;
}

/*
 * Returns the groups that must not send resets, because packets bypass a backend whose node cannot serve the
 * VIP. A group stays in the list while such packets may be in flight.
 */
static uint64_t list_bypassing(struct group_heartbeat *p)
{
	uint32_t given_up = vip_mask_given_up_by_node(p->dp, datapath_own_node_number(p->dp));
	uint64_t groups = 0, now = uv_hrtime();

	for (; given_up; given_up &= given_up - 1)
		if (p->dp->vips[__builtin_ctz(given_up)].exposed)
			groups = p->dp->groups.pulsed;
	for (uint64_t left = p->dp->groups.pulsed; left; left &= left - 1)
		if (dip_bpf_get_tables(p->dp->bpf)->groups[__builtin_ctzll(left)].silent)
			groups |= left & -left;
	if (p->bypassing & ~groups && now - p->bypassing_ns < UNREACHABLE_MS * MS)
		return p->bypassing |= groups;
	p->bypassing_ns = now;
	return p->bypassing = groups;
}

static void write_reset_deadline(struct group_heartbeat *p)
{
	uint64_t until_ns = UINT64_MAX, jiffies = 0, bypassing = p->n ? list_bypassing(p) : 0;

	for (size_t i = 0; i < p->n; i++) {
		const struct partner *partner = &p->of[p->node[i]];

		until_ns = MIN(until_ns, partner->rings == p->rings ? partner->promise_ns : 0);
	}
	if (p->n && (until_ns <= uv_hrtime() || dip_bpf_time_to_jiffies(p->dp->bpf, until_ns, &jiffies)))
		jiffies = 1; /* a deadline in the past */
	for (uint64_t left = p->dp->groups.pulsed; left; left &= left - 1)
		dip_lb_group_set_heartbeat_deadline(dip_bpf_get_tables(p->dp->bpf),
						    (unsigned int)__builtin_ctzll(left),
						    bypassing & left & -left ? 1 : jiffies);
}

struct call {
	struct group_heartbeat *pulse;
	uint16_t node;
	uint64_t sent_ns;
};

static void on_reply(void *arg, int status, json_t *answer)
{
	struct call *c = arg;
	struct group_heartbeat *p = c->pulse;
	struct partner *partner = &p->of[c->node];
	const struct group_heartbeat_reply reply = DECODE(group_heartbeat_reply, answer);

	partner->calls--;
	if (p->dp && p->dp->bpf && partner->state == PARTNER_FORMER && reply.former) {
		partner->state = PARTNER_NONE;
		group_heartbeat_follow(p->dp);
	}
	if (p->dp && p->dp->synced && p->dp->bpf && partner->state != PARTNER_NONE &&
	    reply.promise_ms > MARGIN_MS && reply.promise_ms <= UNREACHABLE_MS) {
		partner->rings = reply.rings;
		partner->promise_ns = c->sent_ns + (uint64_t)(reply.promise_ms - MARGIN_MS) * MS;
		write_reset_deadline(p);
	}
	free(c);
	put(p);
}

static void send_heartbeat(struct group_heartbeat *p, uint16_t node)
{
	struct call *c;
	json_t *request;

	if (p->of[node].calls >= CALLS_MAX)
		return;
	c = must(malloc(sizeof(*c)));
	*c = (struct call){p, node, uv_hrtime()};
	p->of[node].calls++;
	p->refs++;
	request = ENCODE(group_heartbeat_request, .former = p->of[node].state == PARTNER_FORMER);
	peer_call(p->dp->netd->peers, node, "group-pulse", request, CALL_MS, on_reply, c);
	json_decref(request);
}

static void record_heartbeat(struct group_heartbeat *p, uint32_t node)
{
	struct partner *partner = &p->of[node];
	enum partner_state was = partner->state;

	if (was < PARTNER_UNHEARD)
		return;
	partner->state = PARTNER_HEARD;
	partner->heard_ns = uv_hrtime();
	partner->missed = 0;
	if (was != PARTNER_SILENT)
		return;
	log_info("heartbeats from %s have resumed", datapath_node_name(p->dp, node));
	datapath_lb_groups_write_to_bpf(p->dp);
}

/*
 * Returns true if missing heartbeats mark the node as unreachable. A node whose netd was stopped on purpose
 * still serves.
 */
static bool is_watched(const struct group_heartbeat *p, uint16_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(p->dp->netd->kddm, NODES_TYPE_ID), node);

	return p->of[node].state >= PARTNER_HEARD && info && !(info->flags & NODE_AWAY);
}

/*
 * Adds a promise to a reply. The promise ends when the first partner would be overdue, so it never delays a
 * failover. None is made while packets that bypassed an unreachable partner may still be in flight.
 */
static void promise(struct group_heartbeat *p, struct group_heartbeat_reply *reply)
{
	uint64_t now = uv_hrtime(), until = now + UNREACHABLE_MS * MS;

	for (size_t i = 0; i < p->n; i++)
		if (p->of[p->node[i]].state == PARTNER_SILENT || is_watched(p, p->node[i]))
			until = MIN(until, p->of[p->node[i]].heard_ns + UNREACHABLE_MS * MS);
	if (until <= now || p->dp->groups.untold || group_heartbeat_missed(p->dp, UNREACHABLE_MS))
		return;
	p->promised_ns = MAX(p->promised_ns, until);
	reply->rings = p->rings;
	reply->promise_ms = (uint32_t)((until - now) / MS);
}

static void on_heartbeat(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = ((struct netd *)arg)->datapath;
	struct group_heartbeat_reply reply = {};

	/*
	 * Until the BPF tables are taken over, this node does not know which buckets the previous netd
	 * served as a backup.
	 */
	if (dp && dp->bpf && dp->groups.pulse && datapath_lb_groups_are_synced_to_bpf(dp) &&
	    from <= NODES_MAX) {
		if (!DECODE(group_heartbeat_request, request).former)
			record_heartbeat(dp->groups.pulse, from);
		reply.former = dp->groups.pulse->of[from].state < PARTNER_UNHEARD;
		promise(dp->groups.pulse, &reply);
	}
	peer_call_send_reply(call, ENCODE_NEW(group_heartbeat_reply, reply));
}

/* ---- acting as a backup backend ---- */

static int fill_backup_record(void *arg, struct kddm_batch *b)
{
	struct group_heartbeat *p = arg;

	return p->dp ? datapath_lb_add_backup_buckets_to_batch(p->dp, b) : KDDM_NO_CHANGE;
}

/* If the write failed, the next heartbeat retries it. */
static void on_backup_recorded(void *arg, int status, uint64_t index)
{
	struct group_heartbeat *p = arg;

	p->tells = false;
	put(p);
}

static void record_backup(struct group_heartbeat *p)
{
	static const struct kddm_write_retry_ops write = {
		.fill = fill_backup_record, .done = on_backup_recorded, .limit_ms = WRITE_MS};

	if (p->tells || !p->dp->groups.untold)
		return;
	p->tells = true;
	p->refs++;
	kddm_write_with_retry(p->dp->netd->kddm, &write, p);
}

static bool is_overdue(const struct group_heartbeat *p, uint16_t node, uint64_t now)
{
	const struct partner *partner = &p->of[node];

	return partner->missed > UNREACHABLE_MS / PULSE_MS &&
	       now - partner->heard_ns >= UNREACHABLE_MS * MS && now >= p->promised_ns && is_watched(p, node);
}

/*
 * Returns true if this node may declare partners unreachable. A node that misses all of several partners is
 * probably cut off itself. A partner that has never sent a heartbeat may not suppress its resets yet.
 */
static bool may_declare_unreachable(const struct group_heartbeat *p)
{
	size_t all = 0, quiet = 0;

	for (size_t i = 0; i < p->n; i++) {
		const struct partner *partner = &p->of[p->node[i]];

		if (partner->state == PARTNER_UNHEARD)
			return false;
		all += partner->state != PARTNER_FORMER;
		quiet += partner->state != PARTNER_FORMER && partner->missed > UNREACHABLE_MS / PULSE_MS / 2;
	}
	return quiet < all || all == 1;
}

/* Returns true if a further partner has become unreachable. */
static bool find_unreachable(struct group_heartbeat *p)
{
	uint64_t now = uv_hrtime();
	bool news = false;

	for (size_t i = 0; i < p->n; i++)
		p->of[p->node[i]].missed++;
	for (size_t i = 0; i < p->n; i++) {
		struct partner *partner = &p->of[p->node[i]];

		if (partner->state == PARTNER_HEARD && is_overdue(p, p->node[i], now) &&
		    may_declare_unreachable(p)) {
			log_notice("%s is unreachable: other backends take its new clients on load-balanced "
				   "ports",
				   datapath_node_name(p->dp, p->node[i]));
			partner->state = PARTNER_SILENT;
			news = true;
		}
		if (partner->state == PARTNER_SILENT)
			p->silent_ns = now;
	}
	return news;
}

/*
 * No callback reports a ring change on a VIP that is not exposed here, or the failure of a former partner,
 * so poll for both.
 */
static bool is_outdated(const struct group_heartbeat *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->of[p->node[i]].state == PARTNER_FORMER)
			return true;
	return p->rings != newest_ring(p->dp);
}

static void on_pulse(uv_timer_t *t)
{
	struct group_heartbeat *p = t->data;

	if (!p->dp->synced || !p->dp->bpf) { /* this node has left the cluster */
		p->dp->groups.pulsed = p->dp->groups.untold = 0;
		group_heartbeat_follow(p->dp);
		return;
	}
	if (find_unreachable(p)) {
		datapath_lb_groups_write_to_bpf(p->dp);
		director_schedule_selection(p->dp);
	}
	if (is_outdated(p))
		group_heartbeat_follow(p->dp);
	record_backup(p);
	for (size_t i = 0; i < p->n; i++)
		send_heartbeat(p, p->node[i]);
}

/* ---- selecting partners ---- */

static enum partner_state next_state(const struct datapath *dp, uint16_t node, bool shares)
{
	enum partner_state was = dp->groups.pulse->of[node].state;
	const struct node_info *info;

	if (shares)
		return was < PARTNER_UNHEARD ? PARTNER_UNHEARD : was;
	if (was == PARTNER_NONE || !dp->synced || !dp->bpf)
		return PARTNER_NONE;
	info = nodes_find_by_number(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), node);
	return info && info->state == NODE_UP ? PARTNER_FORMER : PARTNER_NONE;
}

/* Every node forwards the packets of a routed VIP, and is therefore a partner of its backends. */
static void add_forwarders(const struct datapath *dp, const struct dip_group *g, bool shares[NODES_MAX + 1])
{
	const struct kddm_object *obj;
	bool is_backend = false;

	for (int i = 0; i < DIP_GROUP_MEMBERS; i++)
		is_backend |= g->node[i] == datapath_own_node_number(dp);
	if (!is_backend)
		return;
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		shares[info->number & NODES_MAX] |= node_is_in_datapath(info);
	}
}

void group_heartbeat_follow(struct datapath *dp)
{
	struct group_heartbeat *p = dp->groups.pulse;
	bool shares[NODES_MAX + 1] = {};

	if (!p)
		return;
	for (uint64_t left = dp->groups.pulsed; left; left &= left - 1) {
		int group = __builtin_ctzll(left);

		for (int i = 0; i < DIP_GROUP_MEMBERS; i++)
			shares[dip_bpf_get_tables(dp->bpf)->groups[group].node[i] & NODES_MAX] = true;
		shares[dp->groups.directors[group].director] = shares[dp->groups.directors[group].backup] =
			true;
		if (dp->groups.directors[group].all)
			add_forwarders(dp, &dip_bpf_get_tables(dp->bpf)->groups[group], shares);
	}
	p->rings = dp->synced ? newest_ring(dp) : 0;
	p->n = 0;
	for (uint16_t node = 1; node <= NODES_MAX; node++) {
		struct partner *partner = &p->of[node];

		partner->state = next_state(dp, node, shares[node] && node != datapath_own_node_number(dp));
		if (partner->state == PARTNER_NONE)
			*partner = (struct partner){.calls = partner->calls};
		else
			p->node[p->n++] = node;
	}
	write_reset_deadline(p);
	if (!p->n)
		uv_timer_stop(&p->timer);
	else if (!uv_is_active((uv_handle_t *)&p->timer))
		uv_timer_start(&p->timer, on_pulse, 0, PULSE_MS);
}

int group_heartbeat_start(struct datapath *dp)
{
	struct group_heartbeat *p = must(calloc(1, sizeof(*p)));

	p->dp = dp;
	p->refs = 1;
	uv_timer_init(dp->netd->loop, &p->timer);
	p->timer.data = p;
	dp->groups.pulse = p;
	return peer_register_call_handler(dp->netd->peers, "group-pulse", on_heartbeat, dp->netd);
}

static void on_closed(uv_handle_t *handle)
{
	put(handle->data);
}

void group_heartbeat_stop(struct datapath *dp)
{
	struct group_heartbeat *p = dp->groups.pulse;

	if (!p)
		return;
	dp->groups.pulse = nullptr;
	p->dp = nullptr;
	uv_close((uv_handle_t *)&p->timer, on_closed);
}
