// SPDX-License-Identifier: GPL-2.0
/*
 * A failed test between two nodes does not show which of them is at fault. The nodes that exchange packets,
 * directly or through others, therefore form groups, and a node gives its work away only to a better group.
 * A broken tester is a group of its own, and a fault that all nodes share leaves only equal groups.
 * A node without test results may share the fault, and is therefore no reason to give work away.
 */
#include "serve_rules.h"

#include <sys/param.h>

#define CONFIRM_PASSES 2       /* a pass takes longer than SERVE_CONFIRM_MS in a large cluster */
#define UNPROVEN_MS    30000   /* after a repair, so that an unsteady link attracts no director */
#define DISTRUST_MS    3600000 /* the same after a failure as the director */
#define FORGET_MS      600000  /* a later fault is no relapse */

/* ---- comparing the nodes ---- */

/* Packets arrive, but the node or its switch port does not deliver those for the VIP. */
static bool has_own_fault(const struct serve_node *node)
{
	enum serve_fault f = node->tests.fault;

	return f == FAULT_TC_ORDER || f == FAULT_NOT_STEERED || f == FAULT_SWITCH || f == FAULT_ROUTING;
}

static bool misses_all(const struct serve_node *node)
{
	return node->tests.fault == FAULT_SEGMENT || node->tests.fault == FAULT_TUNNEL;
}

static bool misses(const struct serve_node *node, const struct serve_node *sender)
{
	return node != sender && (misses_all(node) || node_set_has(&node->tests.misses, sender->number));
}

static bool are_connected(const struct serve_node *a, const struct serve_node *b)
{
	return !misses(a, b) && !misses(b, a);
}

/* The view of the node that judges itself. */
struct judgement {
	const struct serve_node *nodes, *self;
	size_t n;
	uint32_t director;
	enum serve_outside best_outside; /* a group with a worse result is cut off from the clients */
};

/* Work that was given away does not return merely because the other nodes' results are missing. */
static bool needs_results(const struct judgement *v, const struct serve_node *node)
{
	return node != v->self && v->self->role != SERVE_NOTHING;
}

static bool has_results(const struct serve_node *node)
{
	return !node->is_away &&
	       (node->tests.passed || node->tests.fault || !node_set_is_empty(&node->tests.misses));
}

static bool is_in_a_group(const struct judgement *v, const struct serve_node *node)
{
	return !has_own_fault(node) && (has_results(node) || !needs_results(v, node));
}

static bool has_partner(const struct judgement *v, const struct serve_node *node)
{
	for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++)
		if (n != node && is_in_a_group(v, n) && are_connected(node, n))
			return true;
	return false;
}

/* An isolated node needs a gateway, because another host may be a guest behind the same dead switch port. */
static enum serve_outside find_best_outside(const struct judgement *v)
{
	enum serve_outside best = OUTSIDE_UNKNOWN;

	for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++)
		if (n->tests.outside > best && is_in_a_group(v, n) &&
		    (n->tests.outside == OUTSIDE_GATEWAY || has_partner(v, n)))
			best = n->tests.outside;
	return best;
}

struct group {
	struct node_set members;
	size_t size;
	enum serve_outside outside; /* the best result of a member */
	bool serves;		    /* a member has not given its work away */
};

static struct group group_of(const struct judgement *v, const struct serve_node *first)
{
	const struct serve_node *queue[SERVE_NODES] = {first};
	struct group g = {.size = 1};

	node_set_put(&g.members, first->number, true);
	for (size_t i = 0; i < g.size; i++) {
		g.outside = MAX(g.outside, queue[i]->tests.outside);
		g.serves |= queue[i]->role != SERVE_NOTHING;
		for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++) {
			if (node_set_has(&g.members, n->number) || !is_in_a_group(v, n) ||
			    !are_connected(queue[i], n))
				continue;
			node_set_put(&g.members, n->number, true);
			queue[g.size++] = n;
		}
	}
	return g;
}

static bool misses_clients(const struct judgement *v, const struct group *g)
{
	return g->outside && g->outside < v->best_outside;
}

/* Without a difference, the group that has given its work away does not take it back. */
static bool is_better(const struct judgement *v, const struct group *a, const struct group *b)
{
	if (misses_clients(v, a) != misses_clients(v, b))
		return misses_clients(v, b);
	if (a->size != b->size)
		return a->size > b->size;
	if (a->outside && b->outside && a->outside != b->outside)
		return a->outside > b->outside;
	return a->serves && !b->serves;
}

static void add_all(struct node_set *to, const struct node_set *from)
{
	for (size_t i = 0; i < sizeof(to->bits); i++)
		to->bits[i] |= from->bits[i];
}

/* If no better group exists, *equals gets the members of all groups that are as good as `own`. */
static bool better_group_exists(const struct judgement *v, const struct group *own, struct node_set *equals)
{
	struct node_set seen = *equals = own->members;

	for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++) {
		struct group g;

		if (node_set_has(&seen, n->number) || !is_in_a_group(v, n))
			continue;
		g = group_of(v, n);
		if (is_better(v, &g, own))
			return true;
		add_all(&seen, &g.members);
		if (!is_better(v, own, &g))
			add_all(equals, &g.members);
	}
	return false;
}

static bool healthy_node_exists(const struct judgement *v)
{
	for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++)
		if (n->role != SERVE_NOTHING && is_in_a_group(v, n) && !misses_all(n) &&
		    (n->tests.passed || !needs_results(v, n)))
			return true;
	return false;
}

static bool keeps_serving(const struct node_set *equals, const struct serve_node *node)
{
	return node->role != SERVE_NOTHING && node_set_has(equals, node->number);
}

/*
 * Returns the number of nodes that would get no packets if `node` were the director. A node that receives
 * nothing at all on its interface is no evidence against the sender.
 */
static size_t count_unreached(const struct judgement *v, const struct node_set *equals,
			      const struct serve_node *node)
{
	size_t count = 0;

	for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++)
		count += keeps_serving(equals, n) && misses(n, node) &&
			 (n->tests.fault != FAULT_SEGMENT || n->tests.outside >= OUTSIDE_ANSWERS);
	return count;
}

static bool better_director_exists(const struct judgement *v, const struct node_set *equals,
				   const struct serve_node *self)
{
	size_t own = count_unreached(v, equals, self);

	for (const struct serve_node *n = v->nodes; own && n < v->nodes + v->n; n++)
		if (keeps_serving(equals, n) && count_unreached(v, equals, n) < own)
			return true;
	return false;
}

/* Returns true if the director reaches other nodes, but not this one. */
static bool is_cut_off_from_director(const struct judgement *v, const struct serve_node *self)
{
	for (const struct serve_node *n = v->nodes; n < v->nodes + v->n; n++)
		if (n->number == v->director)
			return misses(self, n) && group_of(v, n).size > 1;
	return false;
}

struct serve_state serve_judge(const struct serve_view *view, const struct serve_node *self)
{
	struct judgement judgement = {view->nodes, self, view->n, view->director}, *v = &judgement;
	enum serve_fault fault = self->tests.fault;
	struct node_set equals;
	struct group own;

	if (has_own_fault(self))
		return (struct serve_state){healthy_node_exists(v) ? SERVE_NOTHING : SERVE_ALL, fault};
	v->best_outside = find_best_outside(v);
	own = group_of(v, self);
	if (better_group_exists(v, &own, &equals))
		return (struct serve_state){SERVE_NOTHING, misses_all(self) ? fault : FAULT_PEER};
	if (node_set_has(&equals, view->director) && is_cut_off_from_director(v, self))
		return (struct serve_state){SERVE_NOTHING, FAULT_DIRECTOR};
	if (better_director_exists(v, &equals, self))
		return (struct serve_state){SERVE_BACKEND, FAULT_PEER};
	/* A tester that misses this node's packets misses its ARP replies too. */
	if (fault == FAULT_RESOLUTION && view->director == self->number && own.size > 1)
		return (struct serve_state){SERVE_BACKEND, fault};
	return (struct serve_state){SERVE_ALL, fault};
}

/* ---- damping ---- */

static void back_off(struct serve_backoff *b, uint64_t first_ms, uint64_t now_ms)
{
	bool relapses = b->wait_ms && now_ms - b->last_ms < FORGET_MS;

	b->wait_ms = relapses ? MIN(2 * b->wait_ms, SERVE_WAIT_MAX_MS) : first_ms;
}

static void distrust(struct serve_memory *m, uint64_t until_ms)
{
	m->unproven_until_ms = MAX(m->unproven_until_ms, until_ms);
}

static bool is_confirmed(const struct serve_memory *m, const struct serve_input *in)
{
	uint64_t wait_ms = in->found.fault == FAULT_DIRECTOR ? SERVE_DIRECTOR_MS : SERVE_CONFIRM_MS;

	return in->now_ms - m->found_ms >= wait_ms && in->passes - m->found_passes >= CONFIRM_PASSES;
}

static void follow_tests(struct serve_memory *m, const struct serve_input *in)
{
	if (in->found.role != m->found) {
		m->found = in->found.role;
		m->found_ms = in->now_ms;
		m->found_passes = in->passes;
	}
	if (m->found > m->tested.role && !is_confirmed(m, in))
		return;
	if (m->found == SERVE_NOTHING && m->tested.role != SERVE_NOTHING)
		back_off(&m->hold, SERVE_HOLD_MS, in->now_ms);
	if (m->found != SERVE_NOTHING && m->tested.role == SERVE_NOTHING &&
	    in->now_ms - m->found_ms < m->hold.wait_ms)
		m->tested.fault = FAULT_RECOVERING;
	else
		m->tested = in->found;
	if (m->tested.role == SERVE_NOTHING)
		m->hold.last_ms = in->now_ms;
	if (m->tested.role != SERVE_ALL)
		distrust(m, in->now_ms + UNPROVEN_MS);
}

/* Only a director runs hooks and answers ARP, so such a fault is remembered, and expires to allow a retry. */
static void follow_hooks(struct serve_memory *m, const struct serve_input *in)
{
	bool is_unresolved = m->tested.role == SERVE_BACKEND && m->tested.fault == FAULT_RESOLUTION;
	bool fails = in->hooks == HOOKS_FAIL || is_unresolved;

	if (fails && !m->fails)
		back_off(&m->bar, SERVE_BAR_MS, in->now_ms);
	m->fails = fails;
	if (fails) {
		m->barred_by = is_unresolved ? FAULT_RESOLUTION : FAULT_HOOKS;
		m->bar.last_ms = in->now_ms;
		distrust(m, in->now_ms + DISTRUST_MS);
	} else if (in->hooks == HOOKS_DONE) {
		m->barred_by = FAULT_NONE;
		m->unproven_until_ms = 0;
	} else if (in->now_ms - m->bar.last_ms >= m->bar.wait_ms) {
		m->barred_by = FAULT_NONE;
	}
}

struct serve_state serve_settle(struct serve_memory *m, const struct serve_input *in)
{
	/* A lost link is certain, and so is its return. */
	if (in->found.fault == FAULT_LINK) {
		m->tested = (struct serve_state){};
		m->found = SERVE_ALL;
		distrust(m, in->now_ms + UNPROVEN_MS);
	} else {
		follow_tests(m, in);
	}
	follow_hooks(m, in);
	if (m->barred_by && m->tested.role != SERVE_NOTHING)
		return (struct serve_state){SERVE_BACKEND, m->barred_by};
	if (m->tested.role == SERVE_ALL && (m->found != SERVE_ALL || in->now_ms < m->unproven_until_ms))
		return (struct serve_state){SERVE_UNPROVEN, m->tested.fault};
	return m->tested;
}

struct serve_memory serve_resume(struct serve_state published, uint64_t now_ms)
{
	struct serve_memory m = {.found_ms = now_ms};

	if (published.role != SERVE_ALL)
		distrust(&m, now_ms + UNPROVEN_MS);
	if (published.role == SERVE_BACKEND && published.fault != FAULT_PEER) {
		m.barred_by = published.fault;
		m.bar = (struct serve_backoff){SERVE_BAR_MS, now_ms};
	} else if (published.role >= SERVE_BACKEND) {
		m.tested = published;
		m.found = published.role;
	}
	if (published.role == SERVE_NOTHING)
		m.hold = (struct serve_backoff){SERVE_HOLD_MS, now_ms};
	return m;
}
