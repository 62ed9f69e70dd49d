// SPDX-License-Identifier: GPL-2.0
/*
 * The pulse of nodes that serve a port together: new clients of a dead one are not to wait until its lease is over.
 *
 * Each calls the others, its partners, every PULSE_MS; the front of the address and its deputy are partners, too. Who has not heard
 * one for SILENT_MS takes its new clients where it is the stand-in (sets/port_ring.h), and writes into the ring that it may have
 * connections there; who sends packets on does so past it. The partner may live, and then nobody must reset a connection that it
 * does not know. So the answer to a call is a promise: "For so long I take nobody for silent, and my rings tell of all that I
 * took." A node that lacks the promise of any partner, for the rings that it has itself, doubts (dip_group.doubt_at): by its
 * kernel's clock, and so also when its netd hangs. Then it resets nothing. Two may take one new client, and that one keeps it
 * whose answer is confirmed.
 *
 * A node without partners has no pulse.
 */
#include "group_pulse.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "datapath_int.h"
#include "userland/lib/log.h"
#include "userland/netd/host/dip_groups.h"
#include "userland/netd/sets/kddm_write.h"
#include "userland/netd/sets/port_ring.h"

#define PULSE_MS  50
#define SILENT_MS 200
#define MARGIN_MS 20 /* by which a promise ends earlier for who got it: the kernel's clock is coarse */
#define CALLS_MAX 4  /* that wait for one partner's answer */
#define CALL_MS	  1000
#define TELL_MS	  5000
#define MS	  1000000ull

enum partner_state {
	PARTNER_NONE,
	PARTNER_FORMER, /* until it says that it knows: a front that is cut off goes on to send packets past others */
	PARTNER_UNHEARD, /* it may not know of this node yet, and so not doubt */
	PARTNER_HEARD,
	PARTNER_SILENT,
};

/* Times: uv_hrtime(). */
struct partner {
	enum partner_state state;
	unsigned int calls;  /* without an answer yet */
	unsigned int missed; /* pulses since it was heard: while this node stood still it heard nobody */
	uint64_t heard_ns;
	uint64_t promise_ns; /* until when */
	uint64_t rings;	     /* ... and for which: newest_ring() */
};

struct group_pulse {
	struct datapath *dp; /* NULL: stopped */
	uv_timer_t timer;
	int refs;	      /* the timer, what is under way */
	bool tells;	      /* a write is under way */
	uint64_t silent_ns;   /* when a partner was so last; 0: never */
	uint64_t promised_ns; /* until when this node takes nobody for silent */
	uint64_t rings;	      /* newest_ring() */
	size_t n;
	uint16_t node[NODES_MAX]; /* the n partners, former ones too */
	struct partner of[NODES_MAX + 1];
};

static void put(struct group_pulse *p)
{
	if (!--p->refs)
		free(p);
}

bool group_pulse_silent(const struct datapath *dp, uint32_t node)
{
	return dp->groups.pulse && node <= NODES_MAX && dp->groups.pulse->of[node].state == PARTNER_SILENT;
}

bool group_pulse_missed(const struct datapath *dp, uint64_t ms)
{
	const struct group_pulse *p = dp->groups.pulse;

	return p && p->silent_ns && uv_hrtime() - p->silent_ns < ms * MS;
}

/* ---- promises ---------------------------------------------------------------------------- */

static uint64_t newest_ring(const struct datapath *dp)
{
	const struct kddm_object *obj;
	uint64_t newest = 0;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (port_is_ring(obj) && obj->version > newest)
			newest = obj->version;
	}
	return newest;
}

static void write_doubt(const struct group_pulse *p)
{
	uint64_t until_ns = UINT64_MAX, jiffies = 0;

	for (size_t i = 0; i < p->n; i++) {
		const struct partner *partner = &p->of[p->node[i]];

		until_ns = MIN(until_ns, partner->rings == p->rings ? partner->promise_ns : 0);
	}
	if (p->n && (until_ns <= uv_hrtime() || dip_bpf_jiffies(p->dp->bpf, until_ns, &jiffies)))
		jiffies = 1; /* long since */
	for (uint64_t left = p->dp->groups.pulsed; left; left &= left - 1)
		dip_group_doubt(dip_bpf_mem(p->dp->bpf), (unsigned int)__builtin_ctzll(left), jiffies);
}

struct call {
	struct group_pulse *pulse;
	uint16_t node;
	uint64_t sent_ns;
};

static void answered(void *arg, int status, json_t *answer)
{
	struct call *c = arg;
	struct group_pulse *p = c->pulse;
	struct partner *partner = &p->of[c->node];
	json_int_t rings, ms;

	partner->calls--;
	if (p->dp && p->dp->bpf && partner->state == PARTNER_FORMER &&
	    json_is_true(json_object_get(answer, "former"))) {
		partner->state = PARTNER_NONE;
		group_pulse_follow(p->dp);
	}
	if (p->dp && p->dp->synced && p->dp->bpf && partner->state != PARTNER_NONE &&
	    !json_unpack(answer, "{sI,sI}", "rings", &rings, "promise_ms", &ms) && ms > MARGIN_MS &&
	    ms <= SILENT_MS) {
		partner->rings = (uint64_t)rings;
		partner->promise_ns = c->sent_ns + (uint64_t)(ms - MARGIN_MS) * MS;
		write_doubt(p);
	}
	free(c);
	put(p);
}

static void call(struct group_pulse *p, uint16_t node)
{
	struct call *c = p->of[node].calls < CALLS_MAX ? malloc(sizeof(*c)) : NULL;
	json_t *request;

	if (!c)
		return;
	*c = (struct call){p, node, uv_hrtime()};
	p->of[node].calls++;
	p->refs++;
	request = json_pack("{sb}", "former", p->of[node].state == PARTNER_FORMER);
	peer_call(p->dp->netd->peers, node, "group-pulse", request, CALL_MS, answered, c);
	json_decref(request);
}

static void hear(struct group_pulse *p, uint32_t node)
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
	log_info("%s is heard again", datapath_node_name(p->dp, node));
	datapath_groups_look(p->dp);
}

/* Is it taken for silent when it is not heard? A netd that was stopped on purpose leaves a node that serves. */
static bool is_watched(const struct group_pulse *p, uint16_t node)
{
	const struct node_info *info = nodes_get(kddm_set_by_id(p->dp->netd->kddm, NODES_TYPE_ID), node);

	return p->of[node].state >= PARTNER_HEARD && info && !(info->flags & NODE_AWAY);
}

/* No longer than until one is overdue, so that it delays nothing. None while packets that went past one may be on their way. */
static void promise(struct group_pulse *p, json_t *answer)
{
	uint64_t now = uv_hrtime(), until = now + SILENT_MS * MS;

	for (size_t i = 0; i < p->n; i++)
		if (p->of[p->node[i]].state == PARTNER_SILENT || is_watched(p, p->node[i]))
			until = MIN(until, p->of[p->node[i]].heard_ns + SILENT_MS * MS);
	if (until <= now || p->dp->groups.untold || group_pulse_missed(p->dp, SILENT_MS))
		return;
	p->promised_ns = MAX(p->promised_ns, until);
	json_object_set_new(answer, "rings", json_integer((json_int_t)p->rings));
	json_object_set_new(answer, "promise_ms", json_integer((json_int_t)((until - now) / MS)));
}

static void on_call(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = ((struct netd *)arg)->datapath;
	json_t *answer = json_object();

	/* Before its tables are read, this node does not know what an earlier netd took. */
	if (dp && dp->bpf && dp->groups.pulse && datapath_groups_current(dp) && from <= NODES_MAX) {
		if (!json_is_true(json_object_get(request, "former")))
			hear(dp->groups.pulse, from);
		if (dp->groups.pulse->of[from].state < PARTNER_UNHEARD)
			json_object_set_new(answer, "former", json_true());
		promise(dp->groups.pulse, answer);
	}
	peer_call_answer(call, answer);
}

/* ---- standing in ------------------------------------------------------------------------- */

static int tell_fill(void *arg, struct kddm_batch *b)
{
	struct group_pulse *p = arg;

	return p->dp ? datapath_groups_tell(p->dp, b) : KDDM_STANDS;
}

/* What was not written, the next pulse finds again. */
static void told(void *arg, int status, uint64_t index)
{
	struct group_pulse *p = arg;

	p->tells = false;
	put(p);
}

static void tell(struct group_pulse *p)
{
	static const struct kddm_write write = {.fill = tell_fill, .done = told, .limit_ms = TELL_MS};

	if (p->tells || !p->dp->groups.untold)
		return;
	p->tells = true;
	p->refs++;
	kddm_write_begin(p->dp->netd->kddm, &write, p);
}

static bool is_overdue(const struct group_pulse *p, uint16_t node, uint64_t now)
{
	const struct partner *partner = &p->of[node];

	return partner->missed > SILENT_MS / PULSE_MS && now - partner->heard_ns >= SILENT_MS * MS &&
	       now >= p->promised_ns && is_watched(p, node);
}

/* Who misses all of several partners is more likely cut off than they are dead. One that has never called may not doubt. */
static bool may_judge(const struct group_pulse *p)
{
	size_t all = 0, quiet = 0;

	for (size_t i = 0; i < p->n; i++) {
		const struct partner *partner = &p->of[p->node[i]];

		if (partner->state == PARTNER_UNHEARD)
			return false;
		all += partner->state != PARTNER_FORMER;
		quiet += partner->state != PARTNER_FORMER && partner->missed > SILENT_MS / PULSE_MS / 2;
	}
	return quiet < all || all == 1;
}

/* True: another one is silent now. */
static bool find_silent(struct group_pulse *p)
{
	uint64_t now = uv_hrtime();
	bool news = false;

	for (size_t i = 0; i < p->n; i++)
		p->of[p->node[i]].missed++;
	for (size_t i = 0; i < p->n; i++) {
		struct partner *partner = &p->of[p->node[i]];

		if (partner->state == PARTNER_HEARD && is_overdue(p, p->node[i], now) && may_judge(p)) {
			log_notice(
				"%s is silent: others take its new clients on ports that several nodes serve",
				datapath_node_name(p->dp, p->node[i]));
			partner->state = PARTNER_SILENT;
			news = true;
		}
		if (partner->state == PARTNER_SILENT)
			p->silent_ns = now;
	}
	return news;
}

/* Nothing tells of a ring of an address that is not exposed here, nor of the death of a former partner. */
static bool is_outdated(const struct group_pulse *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->of[p->node[i]].state == PARTNER_FORMER)
			return true;
	return p->rings != newest_ring(p->dp);
}

static void on_pulse(uv_timer_t *t)
{
	struct group_pulse *p = t->data;

	if (!p->dp->synced || !p->dp->bpf) { /* it has left the cluster */
		p->dp->groups.pulsed = p->dp->groups.untold = 0;
		group_pulse_follow(p->dp);
		return;
	}
	if (find_silent(p)) {
		datapath_groups_look(p->dp);
		front_look_soon(p->dp);
	}
	if (is_outdated(p))
		group_pulse_follow(p->dp);
	tell(p);
	for (size_t i = 0; i < p->n; i++)
		call(p, p->node[i]);
}

/* ---- who the partners are ---------------------------------------------------------------- */

static enum partner_state next_state(const struct datapath *dp, uint16_t node, bool shares)
{
	enum partner_state was = dp->groups.pulse->of[node].state;
	const struct node_info *info;

	if (shares)
		return was < PARTNER_UNHEARD ? PARTNER_UNHEARD : was;
	if (was == PARTNER_NONE || !dp->synced || !dp->bpf)
		return PARTNER_NONE;
	info = nodes_get(kddm_set_by_id(dp->netd->kddm, NODES_TYPE_ID), node);
	return info && info->state == NODE_UP ? PARTNER_FORMER : PARTNER_NONE;
}

void group_pulse_follow(struct datapath *dp)
{
	struct group_pulse *p = dp->groups.pulse;
	bool shares[NODES_MAX + 1] = {};

	if (!p)
		return;
	for (uint64_t left = dp->groups.pulsed; left; left &= left - 1) {
		int group = __builtin_ctzll(left);

		for (int i = 0; i < DIP_GROUP_MEMBERS; i++)
			shares[dip_bpf_mem(dp->bpf)->groups[group].node[i] & NODES_MAX] = true;
		shares[dp->groups.fronts[group].front] = shares[dp->groups.fronts[group].deputy] = true;
	}
	p->rings = dp->synced ? newest_ring(dp) : 0;
	p->n = 0;
	for (uint16_t node = 1; node <= NODES_MAX; node++) {
		struct partner *partner = &p->of[node];

		partner->state = next_state(dp, node, shares[node] && node != datapath_self(dp));
		if (partner->state == PARTNER_NONE)
			*partner = (struct partner){.calls = partner->calls};
		else
			p->node[p->n++] = node;
	}
	write_doubt(p);
	if (!p->n)
		uv_timer_stop(&p->timer);
	else if (!uv_is_active((uv_handle_t *)&p->timer))
		uv_timer_start(&p->timer, on_pulse, 0, PULSE_MS);
}

int group_pulse_start(struct datapath *dp)
{
	struct group_pulse *p = calloc(1, sizeof(*p));

	if (!p)
		return -ENOMEM;
	p->dp = dp;
	p->refs = 1;
	uv_timer_init(dp->netd->loop, &p->timer);
	p->timer.data = p;
	dp->groups.pulse = p;
	return peer_handle(dp->netd->peers, "group-pulse", on_call, dp->netd);
}

static void on_closed(uv_handle_t *handle)
{
	put(handle->data);
}

void group_pulse_stop(struct datapath *dp)
{
	struct group_pulse *p = dp->groups.pulse;

	if (!p)
		return;
	dp->groups.pulse = NULL;
	p->dp = NULL;
	uv_close((uv_handle_t *)&p->timer, on_closed);
}
