// SPDX-License-Identifier: GPL-2.0
/*
 * Leases and returns blocks of ephemeral ports. Usage is checked every CHECK_MS with the cheap sockstat
 * counters, and sockets are dumped only if those are high.
 */
#include "ephemeral_ports.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "datapath_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/host/beat.h"
#include "userland/netd/host/source_reserved.h"
#include "userland/netd/host/source_route.h"
#include "userland/netd/member/member.h"

#define CHECK_MS	  200
#define FULL_CHECK_EVERY  10 /* every Nth check rereads the sysctls, which others may change */
#define APPLIED_MS	  5000
#define DUMP_PAUSE_FACTOR 20 /* pause for this multiple of the socket dump time */
#define RESERVED	  "net.ipv4.ip_local_reserved_ports"
#define FULL		  95 /* percentage in use at which `status` warns */
#define BLOCK		  "source_block"

enum state { NONE, LEASED, OURS, LEAVING };

struct ephemeral_ports {
	struct datapath *dp;
	uint8_t state[BLOCKS]; /* enum state */
	uint32_t self;	       /* node that `state` refers to */
	/* log index of the newest own block, and the index that peers are asked for */
	uint64_t version, known;
	uint16_t low, high;	 /* ip_local_port_range */
	unsigned int used, have; /* ports in use and ports available, at the last count */
	struct port_map foreign; /* ports that netd reserves */
	struct port_map closed;	 /* `foreign` plus the operator's reserved ports */
	struct port_map given;	 /* ports that other nodes are about to claim */
	uint64_t given_until;	 /* uv_now() at which `given` expires; 0 if it is empty */
	bool old;		 /* some own blocks lack the BLOCK_GIVES flag */
	bool counted;		 /* sockets were counted in this check, with the current reservations */
	bool settled;		 /* the last check found nothing to do */
	int sockstat[2];	 /* /proc/net/sockstat and sockstat6, or -1 */
	uint64_t count_at_ns;
	struct port_map tcp, udp; /* source ports in use at the last dump */
	bool submitting, waiting, stopped;
	bool stale;		      /* `foreign` must be recomputed */
	bool exhausted;		      /* no further blocks can be leased */
	bool routed;		      /* outgoing connections use a VIP as their source */
	int trouble;		      /* last error from configuring the kernel, or 0 */
	uint64_t *groups;	      /* cgroups that connect from the node's own address */
	size_t n_groups, groups_size; /* elements used, bytes allocated */
	uv_timer_t soon;	      /* triggers an immediate check */
	struct beat look;
	unsigned int looks;
	int refs;
};

static void put(struct ephemeral_ports *s)
{
	if (--s->refs)
		return;
	for (int i = 0; i < 2; i++)
		if (s->sockstat[i] >= 0)
			close(s->sockstat[i]);
	free(s->groups);
	free(s);
}

static uint32_t self_of(const struct ephemeral_ports *s)
{
	return datapath_self(s->dp);
}

static bool any_exposed(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed)
			return true;
	return false;
}

/* ---- block accounting ---- */
static unsigned int first_of(const struct ephemeral_ports *s)
{
	return s->low / BLOCK_PORTS;
}

static unsigned int end_of(const struct ephemeral_ports *s)
{
	return s->high / BLOCK_PORTS + 1;
}

/* Counts the blocks of the ephemeral range that are in this state. */
static unsigned int in_state(const struct ephemeral_ports *s, enum state state)
{
	unsigned int n = 0;

	for (unsigned int b = first_of(s); b < end_of(s); b++)
		n += s->state[b] == state;
	return n;
}

static unsigned int owned(const struct ephemeral_ports *s)
{
	return end_of(s) - first_of(s) - in_state(s, NONE);
}

static unsigned int ours(const struct ephemeral_ports *s)
{
	unsigned int n = 0;

	for (unsigned int b = 0; b < BLOCKS; b++)
		n += s->state[b] == OURS;
	return n;
}

/*
 * Returns the number of blocks kept free, so that a new node or one below its share can lease some at once.
 */
static unsigned int reserve(const struct ephemeral_ports *s)
{
	return (end_of(s) - first_of(s)) / 8 ?: 1;
}

static unsigned int fair_share(const struct ephemeral_ports *s)
{
	const struct kddm_object *obj;
	unsigned int nodes = 0, all = end_of(s) - first_of(s) - reserve(s);

	kddm_for_each(kddm_set_by_id(s->dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		nodes += obj->value_len >= sizeof(*info) && nodes_in_datapath(info);
	}
	return (nodes ? all / nodes : all) ?: 1;
}

static unsigned int block_len(const struct ephemeral_ports *s)
{
	return member_conf_uint(s->dp->netd->member, BLOCK, 512) / BLOCK_PORTS ?: 1;
}

static unsigned int free_blocks(const struct ephemeral_ports *s)
{
	unsigned int n = 0;

	for (unsigned int b = first_of(s); b < end_of(s); b++)
		n += !s->dp->lessee[b];
	return n;
}

/*
 * Returns the most blocks this node may hold. It may exceed its share while no other node needs the blocks.
 */
static unsigned int most(const struct ephemeral_ports *s)
{
	unsigned int unused = free_blocks(s), share = fair_share(s);
	unsigned int most = owned(s) + (unused > reserve(s) ? unused - reserve(s) : 0);

	return most > share ? most : share;
}

/*
 * Returns how many blocks to give back: the shortfall of the free reserve, limited to the excess over the
 * fair share.
 */
static unsigned int surplus(const struct ephemeral_ports *s)
{
	unsigned int have = owned(s), share = fair_share(s), unused = free_blocks(s), lacking;

	lacking = unused < reserve(s) ? reserve(s) - unused : 0;
	return have <= share ? 0 : have - share < lacking ? have - share : lacking;
}

/*
 * Returns the desired number of blocks. It doubles each time, because a burst of connections can take
 * thousands of ports in a second.
 */
static unsigned int wanted(const struct ephemeral_ports *s)
{
	unsigned int have = owned(s), share = fair_share(s), len = block_len(s), limit = most(s), want = have;
	unsigned int start = share / 2 > len ? share / 2 : len < share ? len : share;

	if (have < start)
		want = start;
	/* unless more blocks are already pending */
	else if (2 * s->used >= s->have && in_state(s, OURS) == have)
		want = have + (have > len ? have : len);
	return want > limit ? limit : want;
}

/* ---- measuring usage ---- */
/* Returns the sockets of all protocols in this network namespace, an upper bound for the ports in use. */
static unsigned int count_sockets(const struct ephemeral_ports *s)
{
	unsigned int n = 0;

	for (int i = 0; i < 2; i++) {
		char text[1024];
		ssize_t len = pread(s->sockstat[i], text, sizeof(text) - 1, 0);

		text[len > 0 ? len : 0] = '\0';
		for (const char *at = text; (at = strstr(at, " inuse ")); at++)
			n += strtoul(at + strlen(" inuse "), NULL, 10);
		for (const char *at = text; (at = strstr(at, " tw ")); at++)
			n += strtoul(at + strlen(" tw "), NULL, 10);
	}
	return n;
}

static void count_fn(void *arg, const struct sockdiag_sock *d)
{
	struct ephemeral_ports *s = arg;

	if (s->state[d->port / BLOCK_PORTS] != NONE)
		port_map_add(d->proto == IPPROTO_TCP ? &s->tcp : &s->udp, d->port);
}

static int count(struct ephemeral_ports *s)
{
	static const int protos[] = {IPPROTO_TCP, IPPROTO_UDP};
	uint64_t began = uv_hrtime();
	unsigned int tcp = 0, udp = 0;
	int err = 0;

	memset(&s->tcp, 0, sizeof(s->tcp));
	memset(&s->udp, 0, sizeof(s->udp));
	for (int i = 0; i < 2 && !err; i++)
		err = sockdiag_dump(s->dp->diag, protos[i], SOCKDIAG_ALL, count_fn, s);
	for (unsigned int b = first_of(s); b < end_of(s) && !err; b++) {
		tcp += (unsigned int)__builtin_popcountll(s->tcp.word[b] & ~s->closed.word[b]);
		udp += (unsigned int)__builtin_popcountll(s->udp.word[b] & ~s->closed.word[b]);
	}
	s->used = tcp > udp ? tcp : udp;
	s->count_at_ns = uv_hrtime() + DUMP_PAUSE_FACTOR * (uv_hrtime() - began);
	s->counted = !err;
	return err;
}

/* Returns the number of ports in the block that have sockets. */
static int in_use(const struct ephemeral_ports *s, unsigned int block)
{
	return __builtin_popcountll(s->tcp.word[block] | s->udp.word[block]);
}

/* ---- kernel configuration ---- */
/*
 * Returns true if a claim means that a leased port must be reserved: another node owns it or is about to,
 * for a listener or a migrated connection. A source port that migrated back to this node is reserved too,
 * because a second connection from it would be tied to the same claim.
 */
static bool must_reserve(const struct ephemeral_ports *s, const struct kddm_object *obj)
{
	struct port_value v;

	object_read(obj, &v, sizeof(v));
	return v.node != self_of(s) || v.state == PORT_HOLD || v.flags & PORT_SOURCE;
}

static void foreign_ports(const struct ephemeral_ports *s, struct port_map *m)
{
	const struct kddm_object *obj;

	memset(m, 0, sizeof(*m));
	for (unsigned int port = s->low; port <= s->high; port++)
		if (s->state[port / BLOCK_PORTS] != OURS || port_map_has(&s->given, (uint16_t)port))
			port_map_add(m, (uint16_t)port);
	kddm_for_each(s->dp->netd->sets.ports, obj)
	{
		const struct port_key *k = obj->key;

		if (k->vip != PORT_VIP_LOCAL && s->state[k->port / BLOCK_PORTS] == OURS &&
		    must_reserve(s, obj))
			port_map_add(m, k->port);
	}
	/*
	 * Reserve ports with a closing connection on a node that the application left. A new connection
	 * from them would get no reply.
	 */
	kddm_for_each(s->dp->netd->sets.flows, obj)
	{
		const struct flow_key *k = obj->key;

		if (s->state[k->lport / BLOCK_PORTS] == OURS && obj->owner != self_of(s))
			port_map_add(m, k->lport);
	}
}

static int set_routes(struct ephemeral_ports *s)
{
	struct source_vip vips[DATAPATH_VIPS];
	size_t n = 0;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &s->dp->vips[i];

		if (v->exposed)
			vips[n++] = (struct source_vip){vips_addr(v), v->link.index};
	}
	return source_route_set(s->dp->rtnl, vips, n);
}

static void trouble(struct ephemeral_ports *s, int err, const char *what)
{
	if (err < 0 && err != s->trouble)
		log_err("outgoing connections use this node's own address instead of a VIP: %s: %s", what,
			strerror(-err));
	s->trouble = err < 0 ? err : 0;
}

/* Without leased ports, no socket may use a VIP as its source, and no ports need to be reserved. */
void ephemeral_ports_withdraw(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;
	int err = source_route_clear(dp->rtnl);

	if (s)
		s->routed = false;
	if (err >= 0)
		err = source_reserved_restore();
	if (err < 0)
		log_warn("cannot remove the source routes and port reservations: %s", strerror(-err));
}

void ephemeral_ports_apply(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;
	int err;

	if (!s || !dp->synced || !s->low || (!ours(s) && owned(s)))
		return; /* change nothing until the other nodes have applied the leases */
	if (!ours(s) || !any_exposed(dp)) {
		if (s->routed)
			ephemeral_ports_withdraw(dp);
		return;
	}
	foreign_ports(s, &s->foreign);
	s->stale = false;
	s->counted = false;
	err = source_reserved_set(&s->foreign, &s->closed);
	trouble(s, err, RESERVED);
	if (!err) {
		s->routed = true;
		err = set_routes(s);
		trouble(s, err, err == -E2BIG ? "the routing table is too large to copy" : "routes");
	}
	if (err && s->routed) {
		source_route_clear(dp->rtnl);
		s->routed = !s->trouble;
	}
}

/* ---- leasing ---- */
static void on_soon(uv_timer_t *t);

static void schedule_check(struct ephemeral_ports *s)
{
	s->stale = true;
	if (!s->stopped)
		uv_timer_start(&s->soon, on_soon, 0, 0);
}

static void committed(void *arg, const struct kddm_result *res)
{
	struct ephemeral_ports *s = arg;

	s->submitting = false;
	if (!s->stopped && !res->status)
		schedule_check(s);
	put(s);
}

static void submit(struct ephemeral_ports *s, struct kddm_batch *b, unsigned int n)
{
	if (!n) {
		kddm_batch_free(b);
		return;
	}
	s->submitting = true;
	s->refs++;
	kddm_submit(b, committed, s);
}

/* Leases up to `most` free blocks among the `len` blocks starting at `at`. */
static unsigned int lease_run(struct ephemeral_ports *s, struct kddm_batch *b, unsigned int at,
			      unsigned int len, unsigned int most, bool taken[BLOCKS])
{
	struct block_value v = {
		.node = (uint16_t)self_of(s), .flags = BLOCK_GIVES, .since_ms = realtime_ms()};
	unsigned int n = 0;

	for (unsigned int i = at; i < at + len && n < most; i++) {
		struct block_key k = {.number = i};

		if (i < first_of(s) || i >= end_of(s) || s->dp->lessee[i] || taken[i])
			continue;
		if (kddm_grab(b, s->dp->netd->sets.blocks, &k, sizeof(k), &v, sizeof(v), KDDM_ABSENT,
			      self_of(s)))
			break;
		taken[i] = true;
		n++;
	}
	return n;
}

/*
 * Spreads the leases over the range, because the kernel searches linearly from a random port and has to
 * skip the reserved ones.
 */
static void lease(struct ephemeral_ports *s, unsigned int more)
{
	unsigned int len = block_len(s), begin = first_of(s) / len,
		     places = (end_of(s) + len - 1) / len - begin;
	unsigned int start = arc4random_uniform(places), stride = places / (more / len + 1) ?: 1, n = 0;
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	bool taken[BLOCKS] = {};

	if (!b)
		return;
	for (unsigned int round = 0; round < stride; round++)
		for (unsigned int i = round; i < places && n < more; i += stride)
			n += lease_run(s, b, (begin + (start + i) % places) * len, len, more - n, taken);
	s->exhausted = !n;
	submit(s, b, n);
}

static void on_leases_applied(void *arg, int status)
{
	struct ephemeral_ports *s = arg;

	s->waiting = false;
	for (unsigned int i = 0; i < BLOCKS && !s->stopped && !status; i++) {
		struct block_key k = {.number = i};
		const struct kddm_object *obj = kddm_find(s->dp->netd->sets.blocks, &k, sizeof(k));

		if (s->state[i] == LEASED && obj && obj->version <= s->known)
			s->state[i] = OURS;
	}
	if (!s->stopped && !status)
		ephemeral_ports_apply(s->dp);
	put(s);
}

/*
 * Waits until all nodes have applied the new leases; otherwise they would refuse the replies. Leases added
 * meanwhile wait for the next call.
 */
static void wait_leases_applied(struct ephemeral_ports *s)
{
	bool any = false;

	for (unsigned int i = 0; i < BLOCKS; i++)
		any |= s->state[i] == LEASED;
	if (!any || s->waiting || s->submitting)
		return;
	s->waiting = true;
	s->known = s->version;
	s->refs++;
	kddm_wait_applied(s->dp->netd->kddm, s->version, NULL, 0, APPLIED_MS, on_leases_applied, s);
}

/* ---- returning blocks ---- */
static bool outside(const struct ephemeral_ports *s, unsigned int block)
{
	return block < first_of(s) || block >= end_of(s);
}

/* Returns the unused blocks in state LEAVING to the cluster, or all blocks if `all` is set. */
static void return_blocks(struct ephemeral_ports *s, bool all)
{
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	unsigned int n = 0;

	for (unsigned int i = 0; i < BLOCKS && b; i++) {
		struct block_key k = {.number = i};
		const struct kddm_object *obj;

		if (s->state[i] == NONE || (!all && (s->state[i] != LEAVING || in_use(s, i))))
			continue;
		obj = kddm_find(s->dp->netd->sets.blocks, &k, sizeof(k));
		n += obj && !kddm_remove(b, s->dp->netd->sets.blocks, &k, sizeof(k), obj->version);
	}
	if (b)
		submit(s, b, n);
}

/* Finds the block that is likely to be free first. Returns BLOCKS if there is none. */
static unsigned int least_used(const struct ephemeral_ports *s)
{
	unsigned int best = BLOCKS;

	for (unsigned int i = first_of(s); i < end_of(s); i++)
		if (s->state[i] == OURS && (best == BLOCKS || in_use(s, i) < in_use(s, best)))
			best = i;
	return best;
}

/* Marks `surplus` blocks of the range, and all blocks outside it, as LEAVING. */
static void choose_leaving(struct ephemeral_ports *s, unsigned int surplus)
{
	unsigned int leaving = in_state(s, LEAVING), block;

	for (unsigned int i = 0; i < BLOCKS; i++) {
		if (s->state[i] == OURS && outside(s, i))
			s->state[i] = LEAVING;
		else if (s->state[i] == LEAVING && !outside(s, i) && !surplus)
			s->state[i] = OURS;
		else
			continue;
		s->stale = true;
	}
	/*
	 * Connections on LEAVING blocks may never close, so also offer blocks that are unused now. Repeated
	 * passes could then offer every block, so keep one for this node's own connections.
	 */
	for (unsigned int n = 0; n < surplus && (block = least_used(s)) != BLOCKS; n++) {
		if ((leaving++ >= surplus && in_use(s, block)) || in_state(s, OURS) == 1)
			break;
		s->state[block] = LEAVING;
		s->stale = true;
	}
}

/* A block is first closed to new connections, and returned once a later dump shows it unused. */
static void shrink(struct ephemeral_ports *s, unsigned int surplus)
{
	bool any = surplus;

	for (unsigned int i = 0; i < BLOCKS; i++)
		any |= s->state[i] == LEAVING || (s->state[i] == OURS && outside(s, i));
	if (!any || (!s->counted && (uv_hrtime() < s->count_at_ns || count(s))))
		return;
	return_blocks(s, false);
	if (!s->submitting)
		choose_leaving(s, surplus);
}

/* ---- releasing single ports to other nodes ---- */
int ephemeral_ports_give(struct datapath *dp, uint16_t first, uint16_t last)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;

	if (!s || !dp->synced)
		return -EAGAIN;
	for (unsigned int port = first; port <= last; port++)
		port_map_add(&s->given, (uint16_t)port);
	s->given_until = uv_now(dp->netd->loop) + EPHEMERAL_PORTS_GIVEN_MS;
	if (!s->routed)
		return 0; /* no process gets leased ports at the moment */
	foreign_ports(s, &s->foreign);
	return source_reserved_set(&s->foreign, &s->closed);
}

void ephemeral_ports_keep(struct datapath *dp, uint16_t first, uint16_t last)
{
	struct ephemeral_ports *s = dp ? dp->ephemeral_ports : NULL;

	if (!s)
		return;
	for (unsigned int port = first; port <= last; port++)
		s->given.word[port / 64] &= ~(1ull << port % 64);
	schedule_check(s);
}

static void expire_given(struct ephemeral_ports *s)
{
	if (!s->given_until || uv_now(s->soon.loop) < s->given_until)
		return;
	memset(&s->given, 0, sizeof(s->given));
	s->given_until = 0;
	s->stale = true;
}

/* Sets BLOCK_GIVES on blocks that this node leased under an older release. */
static void upgrade_block_flags(struct ephemeral_ports *s)
{
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	const struct kddm_object *obj;
	unsigned int n = 0;

	s->old = false;
	kddm_for_each(s->dp->netd->sets.blocks, obj)
	{
		struct block_value v;

		object_read(obj, &v, sizeof(v));
		if (!b || obj->owner != self_of(s) || v.flags & BLOCK_GIVES)
			continue;
		v.flags |= BLOCK_GIVES;
		n += !kddm_put(b, s->dp->netd->sets.blocks, obj->key, obj->key_len, &v, sizeof(v),
			       obj->version);
	}
	if (b)
		submit(s, b, n);
}

/* ---- tracking this node's blocks ---- */
static void block_insert(void *arg, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	const struct block_key *k = obj->key;
	struct block_value v;

	if (obj->owner != self_of(s))
		return;
	object_read(obj, &v, sizeof(v));
	s->old |= !(v.flags & BLOCK_GIVES);
	s->state[k->number] = LEASED;
	s->version = obj->version > s->version ? obj->version : s->version;
	schedule_check(s);
}

static void block_reset(void *arg)
{
	struct ephemeral_ports *s = arg;
	const struct kddm_object *obj;

	s->self = self_of(s);
	memset(s->state, NONE, sizeof(s->state));
	kddm_for_each(s->dp->netd->sets.blocks, obj) block_insert(s, obj);
	schedule_check(s);
}

/* ---- periodic check ---- */
static void measure(struct ephemeral_ports *s)
{
	unsigned int at_most;

	s->have = 0;
	for (unsigned int b = first_of(s); b < end_of(s); b++)
		for (unsigned int port = b * BLOCK_PORTS; s->state[b] == OURS && port < (b + 1) * BLOCK_PORTS;
		     port++)
			s->have += port >= s->low && port <= s->high &&
				   !port_map_has(&s->closed, (uint16_t)port);
	at_most = count_sockets(s);
	if (2 * at_most < s->have)
		s->used = at_most;
	else if (uv_hrtime() >= s->count_at_ns && count(s))
		s->used = at_most;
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
	thorough = s->looks++ % FULL_CHECK_EVERY == 0;
	if (!thorough && s->settled && !s->stale && !s->given_until && any_exposed(dp) &&
	    count_sockets(s) <= s->used)
		return;
	s->settled = false;
	/* Entries from a snapshot may have been applied before this node knew its number. */
	if (s->self != self_of(s))
		block_reset(s);
	s->counted = false;
	if (thorough)
		read_range(s);
	have = owned(s);
	if (!any_exposed(dp)) {
		if (have && !kddm_count(dp->netd->sets.vips))
			return_blocks(s, true);
		return;
	}
	measure(s);
	expire_given(s);
	if (s->old) {
		upgrade_block_flags(s);
		return;
	}
	wait_leases_applied(s);
	if (s->stale)
		ephemeral_ports_apply(dp);
	else if (s->routed && thorough)
		trouble(s, source_reserved_set(&s->foreign, &s->closed), RESERVED);
	want = wanted(s);
	s->exhausted = have >= most(s);
	if (have < want)
		lease(s, want - have);
	else
		shrink(s, surplus(s));
	s->settled = have >= want && !surplus(s) && ours(s) == have && !s->submitting;
}

/* ---- apply callbacks ---- */
static void block_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	uint8_t *state = &s->state[((const struct block_key *)obj->key)->number], was = *state;

	*state = NONE;
	block_insert(arg, obj);
	if (old->owner == obj->owner && was != NONE)
		*state = was;
}

static void block_remove(void *arg, const struct kddm_object *old)
{
	struct ephemeral_ports *s = arg;
	const struct block_key *k = old->key;

	if (s->state[k->number] == NONE)
		return;
	s->state[k->number] = NONE;
	schedule_check(s);
}

static const struct kddm_linker block_linker = {
	.insert = block_insert,
	.update = block_update,
	.remove = block_remove,
	.reset = block_reset,
};

static void port_changed(void *arg, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	const struct port_key *k = obj->key;

	if (k->vip != PORT_VIP_LOCAL && s->state[k->port / BLOCK_PORTS] == OURS)
		schedule_check(s);
}

static void port_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	port_changed(arg, obj);
}

static const struct kddm_linker port_linker = {
	.insert = port_changed,
	.update = port_updated,
	.remove = port_changed,
};

static void flow_changed(void *arg, const struct kddm_object *obj)
{
	struct ephemeral_ports *s = arg;
	const struct flow_key *k = obj->key;

	if (s->state[k->lport / BLOCK_PORTS] == OURS && obj->owner != self_of(s))
		schedule_check(s);
}

static void flow_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	flow_changed(arg, obj);
}

static const struct kddm_linker flow_linker = {
	.insert = flow_changed,
	.update = flow_updated,
	.remove = flow_changed,
};

/* ---- applications that connect from the node's own address ---- */
static void set_cgroup_source(struct datapath *dp, uint64_t cgroup, bool node)
{
	int err = dp->bpf ? dip_bpf_source(dp->bpf, cgroup, node) : 0;

	if (err)
		log_err("cannot select the source address of an application: %s", strerror(-err));
}

void ephemeral_ports_group(struct datapath *dp, uint64_t cgroup, bool node)
{
	struct ephemeral_ports *s = dp ? dp->ephemeral_ports : NULL;
	size_t i = 0;

	if (!s)
		return;
	while (i < s->n_groups && s->groups[i] != cgroup)
		i++;
	if (node && i == s->n_groups) {
		s->groups = grow(s->groups, &s->groups_size, i * sizeof(cgroup), sizeof(cgroup));
		s->groups[s->n_groups++] = cgroup;
	} else if (!node && i < s->n_groups) {
		s->groups[i] = s->groups[--s->n_groups];
	}
	set_cgroup_source(dp, cgroup, node);
}

void ephemeral_ports_loaded(struct datapath *dp)
{
	for (size_t i = 0; dp->ephemeral_ports && i < dp->ephemeral_ports->n_groups; i++)
		set_cgroup_source(dp, dp->ephemeral_ports->groups[i], true);
}

/* ---- queries ---- */
uint32_t ephemeral_ports_lessee(const struct datapath *dp, uint16_t port)
{
	return dp->lessee[port / BLOCK_PORTS];
}

bool ephemeral_ports_gives(const struct datapath *dp, uint16_t port)
{
	return dp->gives[port / BLOCK_PORTS];
}

/* Removes the ports that have a listener on another node or are pinned to one. */
static void remove_lent_ports(const struct datapath *dp, uint32_t node, struct port_map *m)
{
	const struct kddm_object *obj;
	struct port_value v;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_key *k = obj->key;

		object_read(obj, &v, sizeof(v));
		if (k->vip != PORT_VIP_LOCAL && v.node != node && !(v.flags & PORT_SOURCE))
			m->word[k->port / 64] &= ~(1ull << k->port % 64);
	}
}

char *ephemeral_ports_ranges(struct datapath *dp, uint32_t node, uint16_t port)
{
	struct port_map m = {};
	bool any = false;

	for (unsigned int i = 0; i < BLOCKS; i++) {
		if (!node || dp->lessee[i] != node)
			continue;
		m.word[i] = ~0ull;
		any = true;
	}
	remove_lent_ports(dp, node, &m);
	return any && (!port || port_map_has(&m, port)) ? port_map_text(&m) : NULL;
}

json_t *ephemeral_ports_problem(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;
	char text[200];

	if (!s || !s->routed || !s->exhausted || 100 * s->used < FULL * s->have)
		return NULL;
	snprintf(text, sizeof(text),
		 "%u of this node's %u ephemeral ports are in use and no more can be leased: "
		 "applications get EADDRNOTAVAIL",
		 s->used, s->have);
	return json_pack("{ss,ss,ss}", "severity", "warning", "problem", text, "remedy",
			 "widen net.ipv4.ip_local_port_range on all nodes, or use `ss -tan` to find the "
			 "process that opens so many connections");
}

static void on_soon(uv_timer_t *t)
{
	on_check(t->data);
}

int ephemeral_ports_start(struct datapath *dp)
{
	struct ephemeral_ports *s = calloc(1, sizeof(*s));
	int err;

	if (!s)
		return -ENOMEM;
	s->dp = dp;
	s->refs = 1;
	uv_timer_init(dp->netd->loop, &s->soon);
	s->soon.data = s;
	s->sockstat[0] = open("/proc/net/sockstat", O_RDONLY | O_CLOEXEC);
	s->sockstat[1] = open("/proc/net/sockstat6", O_RDONLY | O_CLOEXEC);
	s->look = (struct beat){.every_ms = CHECK_MS, .due = on_check, .arg = s};
	beat_start(&s->look);
	dp->ephemeral_ports = s;
	err = kddm_link(dp->netd->sets.blocks, &block_linker, s);
	err = err ?: kddm_link(dp->netd->sets.ports, &port_linker, s);
	return err ?: kddm_link(dp->netd->sets.flows, &flow_linker, s);
}

static void on_closed(uv_handle_t *h)
{
	put(h->data);
}

void ephemeral_ports_stop(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;

	dp->ephemeral_ports = NULL;
	if (!s)
		return;
	s->stopped = true;
	beat_stop(&s->look);
	uv_close((uv_handle_t *)&s->soon, on_closed);
}
