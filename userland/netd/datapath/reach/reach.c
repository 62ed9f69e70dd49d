// SPDX-License-Identifier: GPL-2.0
/*
 * The tests run in passes, one at a time, because the data path counts the probes of all senders together.
 * A pass has a test with the director, with each node whose last test failed, and with further nodes in
 * turn until one test succeeds. A healthy node thus runs two tests, and a node that is cut off tries all.
 */
#include "reach.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "userland/netd/datapath/datapath_int.h"
#include "reach_outside.h"
#include "reach_test.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

#define TICK_MS	  500
#define EVERY_MS  5000
#define AGAIN_MS  1000 /* while tests fail here or on another node */
#define DOUBT_MS  10000
#define ASK_MS	  3000
#define FAILURES  5 /* consecutive failures that make a fault */
#define WITNESSES 3 /* testers that suffice to show a fault of this node itself */

/* A test is void if this changes meanwhile. It has no padding, so that memcmp() can compare it. */
struct setup {
	uint32_t flags, director;
	int ifindex;
	enum vip_hooks hooks;
	uint8_t mac[6];
	uint16_t mode;
};

struct pass {
	uint64_t began_ms;
	struct node_set asked;
	bool has_passed;	  /* one of the tests has succeeded */
	bool has_turned;	  /* a node has been asked because it was its turn */
	bool has_delivered;	  /* the same, apart from address resolution */
	unsigned int own_faults;  /* tests whose packets arrived, and which failed nevertheless */
	struct fault_entry fault; /* the most telling failure */
};

enum step { STEP_IDLE, STEP_TESTING, STEP_VOID };

/* The tests of one VIP. */
struct series {
	struct reach *reach;
	uint64_t since_ms;  /* identifies the VIP */
	struct setup setup; /* all zero while the VIP cannot be tested */
	enum step step;
	struct pass pass;
	struct reach_test test;
	struct reach_outside outside;
	struct reach_results results;
	uint64_t doubted_until_ms;
	unsigned int turn;
	unsigned int failed_passes;
	uint8_t missed[NODES_MAX + 1]; /* consecutive tests in which nothing arrived from that node */
	unsigned int most_missed;
};

struct reach {
	struct datapath *dp; /* NULL after reachability_tests_stop() */
	struct beat tick;
	int refs; /* held by the data path and by each running test */
	struct series series[DATAPATH_VIPS];
};

static const struct vip *vip_of(const struct series *s)
{
	return &s->reach->dp->vips[s - s->reach->series];
}

static uint64_t now_of(const struct series *s)
{
	return uv_now(s->reach->dp->netd->loop);
}

/* ---- accumulating the results ---- */

/* The text names the tester, so it is kept while the cause stays the same. */
static void set_fault(struct series *s, struct fault_entry found)
{
	struct ipaddr addr = vip_ip_address(vip_of(s));

	if (found.fault == s->results.fault.fault)
		return;
	if (found.fault)
		log_err("clients %s reach %s on this node: %s", serve_fault_certainty(found.fault),
			ipaddr_text(&addr), found.text);
	else if (vip_of(s)->used)
		log_notice("the test of %s no longer fails", ipaddr_text(&addr));
	s->results.fault = found;
	s->results.tests.fault = found.fault;
	director_schedule_selection(s->reach->dp);
}

static bool is_between_nodes(enum serve_fault fault)
{
	return fault == FAULT_SEGMENT || fault == FAULT_TUNNEL || fault == FAULT_PEER;
}

/* Silence from a node that cannot serve is no fault of this one, unless all other hosts are silent too. */
static bool is_testers_fault(const struct series *s, enum serve_fault fault)
{
	return fault == FAULT_PEER ||
	       (is_between_nodes(fault) && s->results.tests.outside != OUTSIDE_SILENT &&
		serve_state_of(s->reach->dp, vip_of(s), s->test.node).role == SERVE_NOTHING);
}

/* A test that times out has lasted as long as several failed tests, and counts as that many. */
static void record_test(struct series *s, struct fault_entry result, bool has_timed_out)
{
	unsigned int weight = has_timed_out ? ASK_MS / AGAIN_MS : 1;
	uint8_t *missed = &s->missed[s->test.node];
	struct pass *p = &s->pass;

	*missed = is_between_nodes(result.fault) ? MIN(*missed + weight, FAILURES) : 0;
	p->has_passed |= !result.fault;
	p->has_delivered |= !result.fault || result.fault == FAULT_RESOLUTION ||
			    result.fault == FAULT_CONFLICT;
	if (result.fault && !is_between_nodes(result.fault)) {
		p->own_faults++;
		p->fault = result;
	} else if (result.fault && !p->own_faults && !is_testers_fault(s, result.fault)) {
		p->fault = result;
	}
	if (*missed)
		reach_test_watch(&s->test, vip_of(s), true);
}

/* Forgets the nodes that have lost their link or left. A node whose netd is stopped keeps its count. */
static void update_misses(struct series *s)
{
	struct link_entry link;

	s->most_missed = 0;
	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		if (s->missed[node] && !link_entry_get(s->reach->dp, vip_of(s), node, &link))
			s->missed[node] = 0;
		node_set_put(&s->results.tests.misses, node, s->missed[node] == FAILURES);
		if (s->missed[node] > s->most_missed)
			s->most_missed = s->missed[node];
	}
}

/* One failure is no reason for doubt, because a network that filters the probes causes it regularly. */
static bool has_doubt(const struct series *s)
{
	return s->most_missed > 1 || (s->failed_passes > 1 && s->results.fault.fault != FAULT_CONFLICT);
}

static bool must_watch(const struct series *s, enum serve_fault fault)
{
	return s->most_missed || (fault && fault < FAULT_ROUTING);
}

static void end_pass(struct series *s)
{
	struct fault_entry found = s->pass.has_passed ? (struct fault_entry){} : s->pass.fault;
	struct serve_evidence was = s->results.tests, *is = &s->results.tests;
	bool had_doubt = has_doubt(s);

	s->step = STEP_IDLE;
	s->results.passes++;
	s->failed_passes = found.fault ? s->failed_passes + 1 : 0;
	if (!found.fault || s->failed_passes >= FAILURES)
		set_fault(s, found);
	is->passed = s->pass.has_delivered || (is->passed && s->failed_passes <= 1);
	update_misses(s);
	reach_test_watch(&s->test, vip_of(s), must_watch(s, found.fault));
	if (has_doubt(s) || now_of(s) < s->doubted_until_ms) {
		is->outside = reach_outside_ask(&s->outside, s->reach->dp, vip_of(s)) ?: is->outside;
	} else {
		reach_outside_end(&s->outside);
		is->outside = OUTSIDE_UNKNOWN;
	}
	if (memcmp(&was, is, sizeof(was)) || had_doubt != has_doubt(s))
		director_schedule_selection(s->reach->dp);
}

/* ---- following the VIP ---- */

static void interrupt(struct series *s)
{
	if (s->step == STEP_TESTING)
		s->step = STEP_VOID;
	s->pass = (struct pass){.began_ms = now_of(s) + AGAIN_MS - EVERY_MS};
	s->test.filtered_until_ms = 0;
	reach_test_watch(&s->test, nullptr, false);
}

static void forget_results(struct series *s)
{
	set_fault(s, (struct fault_entry){});
	reach_outside_end(&s->outside);
	memset(s->missed, 0, sizeof(s->missed));
	s->results.tests = (struct serve_evidence){};
	s->failed_passes = s->most_missed = 0;
}

/* A restart of netd repairs no network, so the published failures hold until a test contradicts them. */
static void resume_results(struct series *s)
{
	const struct datapath *dp = s->reach->dp;
	uint32_t self = datapath_own_node_number(dp);
	struct fault_entry fault = fault_entry_get(dp, vip_of(s), self);
	struct serve_entry e = serve_entry_get(dp, vip_of(s), self);

	if (fault.fault == FAULT_LINK)
		return;
	s->results.fault = fault;
	s->results.tests = (struct serve_evidence){fault.fault, e.outside, e.misses};
	s->failed_passes = fault.fault ? FAILURES : 0;
	for (uint32_t node = 1; node <= NODES_MAX; node++)
		s->missed[node] = node_set_has(&e.misses, node) ? FAILURES : 0;
	update_misses(s);
}

static struct setup setup_of(const struct datapath *dp, const struct vip *v)
{
	struct setup s = {};

	if (!dp->synced || !dp->bpf || !v->exposed || !v->link.running || dp->lease_ns <= uv_hrtime() ||
	    dp->xdp_turn.step == TURN_LINK || director_selection_is_pending(dp, v))
		return s;
	s = (struct setup){v->flags, director_entry_get(dp, v).node, v->link.index, v->hooks,
			   .mode = v->value.mode};
	memcpy(s.mac, v->link.mac, sizeof(s.mac));
	return s;
}

/* The results outlast a change of the director, which they may have caused. */
static void follow_vip(struct series *s)
{
	const struct datapath *dp = s->reach->dp;
	const struct vip *v = vip_of(s);
	struct setup is = setup_of(dp, v);

	if (dp->synced && s->since_ms != v->value.since_ms) {
		s->since_ms = v->value.since_ms;
		interrupt(s);
		forget_results(s);
		if (v->used)
			resume_results(s);
	}
	if (v->used && dp->synced && (v->link_lost || (!v->exposed && !datapath_state_busy(dp->state))))
		forget_results(s);
	if (v->flags & DIP_VIP_FRONT && s->setup.ifindex && !(s->setup.flags & DIP_VIP_FRONT) &&
	    s->results.fault.fault == FAULT_SWITCH) /* the shared MAC is no longer in use */
		forget_results(s);
	if (memcmp(&is, &s->setup, sizeof(is)))
		interrupt(s);
	s->setup = is;
}

/* ---- passes ---- */

/* Lists the other nodes that can act as a client. *before is the number of those that precede this node. */
static size_t list_clients(const struct datapath *dp, const struct vip *v, uint32_t nodes[NODES_MAX],
			   size_t *before)
{
	const struct kddm_object *obj;
	struct link_entry link;
	size_t n = 0;

	*before = 0;
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->number == datapath_own_node_number(dp) || !node_is_in_datapath(info) ||
		    info->flags & NODE_AWAY || !link_entry_get(dp, v, info->number, &link))
			continue;
		nodes[n++] = info->number;
		*before += info->number < datapath_own_node_number(dp);
	}
	return n;
}

/* Returns 0 at the end of the pass. */
static uint32_t next_tester(struct series *s, const uint32_t *nodes, size_t n, size_t before)
{
	struct pass *p = &s->pass;

	for (size_t i = 0; i < n; i++)
		if ((s->missed[nodes[i]] || nodes[i] == s->setup.director) &&
		    !node_set_has(&p->asked, nodes[i]))
			return nodes[i];
	if ((p->has_turned && p->has_passed && !s->missed[s->test.node]) || p->own_faults >= WITNESSES)
		return 0;
	for (size_t i = 0; i < n; i++) {
		uint32_t node = nodes[(before + s->turn + i) % n];

		if (node_set_has(&p->asked, node))
			continue;
		s->turn += i + 1;
		p->has_turned = true;
		return node;
	}
	return 0;
}

static void on_answer(void *arg, int status, json_t *answer);

static void continue_pass(struct series *s)
{
	struct datapath *dp = s->reach->dp;
	uint32_t nodes[NODES_MAX];
	size_t before, n = list_clients(dp, vip_of(s), nodes, &before);
	uint32_t node = next_tester(s, nodes, n, before);
	json_t *request;

	if (!node) {
		end_pass(s);
		return;
	}
	node_set_put(&s->pass.asked, node, true);
	request = reach_test_begin(&s->test, dp, vip_of(s), node, before, has_doubt(s));
	s->step = STEP_TESTING;
	s->reach->refs++;
	peer_call(dp->netd->peers, node, REACH_REQUEST, request, ASK_MS, on_answer, s);
	json_decref(request);
}

static void on_answer(void *arg, int status, json_t *answer)
{
	struct series *s = arg;
	struct reach *r = s->reach;
	struct fault_entry result;

	r->refs--;
	if (!r->dp) {
		if (!r->refs)
			free(r);
		return;
	}
	follow_vip(s);
	if (s->step == STEP_VOID) {
		s->step = STEP_IDLE;
		return;
	}
	if (reach_test_end(&s->test, r->dp, vip_of(s), answer, &result))
		record_test(s, result, status == -ETIMEDOUT);
	continue_pass(s);
}

static void on_tick(void *arg)
{
	struct reach *r = arg;

	for (struct series *s = r->series; s < r->series + DATAPATH_VIPS; s++) {
		bool hurries = s->most_missed || s->failed_passes || now_of(s) < s->doubted_until_ms;

		follow_vip(s);
		if (!s->setup.ifindex || s->step != STEP_IDLE ||
		    now_of(s) - s->pass.began_ms + TICK_MS / 2 < (hurries ? AGAIN_MS : EVERY_MS))
			continue;
		s->pass = (struct pass){.began_ms = now_of(s)};
		reach_test_watch(&s->test, vip_of(s),
				 s->test.tap >= 0 || must_watch(s, s->results.fault.fault));
		continue_pass(s);
	}
}

struct reach_results reach_results_of(const struct datapath *dp, const struct vip *v)
{
	struct series *s = dp->reach ? &dp->reach->series[v->value.index] : nullptr;

	if (!s)
		return (struct reach_results){};
	follow_vip(s);
	s->results.has_doubt = has_doubt(s);
	return s->results;
}

void reach_note_doubt(struct datapath *dp, const struct vip *v)
{
	if (dp->reach)
		dp->reach->series[v->value.index].doubted_until_ms = uv_now(dp->netd->loop) + DOUBT_MS;
}

int reachability_tests_start(struct datapath *dp)
{
	struct reach *r = must(calloc(1, sizeof(*r)));

	*r = (struct reach){.dp = dp, .refs = 1, .tick = {.every_ms = TICK_MS, .due = on_tick, .arg = r}};
	for (int i = 0; i < DATAPATH_VIPS; i++)
		r->series[i] = (struct series){.reach = r, .test.tap = -1, .outside.fd = -1};
	beat_start(&r->tick);
	dp->reach = r;
	return reachability_peer_test_handler_start(dp);
}

void reachability_tests_stop(struct datapath *dp)
{
	struct reach *r = dp->reach;

	reachability_peer_test_handler_stop(dp);
	if (!r)
		return;
	beat_stop(&r->tick);
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		reach_test_watch(&r->series[i].test, nullptr, false);
		reach_outside_end(&r->series[i].outside);
	}
	dp->reach = nullptr;
	r->dp = nullptr;
	if (!--r->refs)
		free(r);
}
