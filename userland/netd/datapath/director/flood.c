// SPDX-License-Identifier: GPL-2.0
/*
 * Tests whether frames to a VIP's shared MAC reach all nodes.
 *
 * The lowest-numbered node that exposes the VIP coordinates the test. In each trial it sends probe frames
 * to the shared MAC and has another node send some too (the echo), to test its own reception. It then asks
 * every node how many frames arrived. Only nodes that reply are counted, so a network partition is not
 * mistaken for a switch that does not flood. flood_rules.h schedules and evaluates the trials. The result
 * is stored in the `way` entry (director_entries.h), which the test of the gateways (gateway_test.h) also writes.
 */
#include "flood.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include <ssi/dip_reasons.h>

#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/vips/vips_xdp.h"
#include "flood_rules.h"
#include "director_entries.h"
#include "gateway_test.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/vip/flood_probe.h"

#define TICK_MS	 500
#define STEP_MS	 10
#define LARGE_MS 1000 /* the duration of a large trial */
#define RATE_MS	 1000 /* in a shorter time, a single packet would count as a high rate */
#define ASK_MS	 3000

/* The frames that this node sends in one trial. */
struct burst {
	enum flood_kind kind; /* 0 if no burst is in progress */
	unsigned int frames, tried, sent;
	uint64_t began_ms;
	struct peer_call *call; /* the coordinator's echo request */
};

/* Probe state of one VIP on this node. */
struct ear {
	int fd; /* probe socket, or -1 */
	int ifindex;
	uint64_t since_ms; /* vip_record.since_ms, which identifies this instance of the VIP */
	enum flood_kind kind;
	struct burst burst;
	uint64_t packets, counted_ms; /* VIP packet count at the last measurement, and its time */
	unsigned int rate;	      /* packets per second until then */
	uint64_t decide_ms;	      /* the first result waits for the gateways until then */
	struct flood_record record;   /* used on the coordinator only */
};

/* A test trial on the coordinator. Only one runs at a time. */
struct trial {
	enum { TRIAL_NONE, TRIAL_SENDS, TRIAL_ASKS, TRIAL_WRITES } state;
	int index;
	uint64_t since_ms; /* as in struct ear */
	unsigned int frames, sent, echoed;
	int waits; /* TRIAL_SENDS: bursts still running (own and echo) */
};

struct flood {
	struct datapath *dp; /* NULL after flood_stop() */
	struct beat tick;
	uv_timer_t step;
	int refs; /* held by the timer and by a trial's pending requests */
	struct trial trial;
	struct gateway_test *gateways;
	unsigned int trials;
	struct ear ear[DATAPATH_VIPS];
	enum way applied[DATAPATH_VIPS]; /* the results that the interfaces' settings are based on */
};

static void begin_trial(void *arg);

/* Drops a reference. Returns false if flood_stop() has been called. */
static bool put(struct flood *f)
{
	if (--f->refs)
		return f->dp;
	free(f);
	return false;
}

/* ---- participants ---- */

/*
 * Lists the nodes that expose the VIP and run netd, the coordinator first. Returns 0 while a serving node
 * does not support director mode.
 */
static size_t list_participants(const struct datapath *dp, const struct vip *v, uint32_t nodes[NODES_MAX])
{
	const struct kddm_object *obj;
	struct link_entry link;
	size_t n = 0;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (!node_is_in_datapath(info))
			continue;
		if (!link_entry_get(dp, v, info->number, &link)) {
			if (info->flags & NODE_SERVES)
				return 0;
		} else if (!(info->flags & NODE_AWAY) && n < NODES_MAX) {
			nodes[n++] = info->number;
			if (info->number < nodes[0]) {
				nodes[n - 1] = nodes[0];
				nodes[0] = info->number;
			}
		}
	}
	return n;
}

bool flood_undecided(const struct datapath *dp, const struct vip *v)
{
	const struct kddm_object *obj;
	size_t n = 0;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
		n += node_is_in_datapath(obj->value);
	return v->value.mode == VIP_AUTO && n > 1 && !way_entry_get(dp, v).way;
}

bool flood_is_in_use(const struct datapath *dp, const struct vip *v)
{
	return v->value.mode == VIP_AUTO ? way_entry_get(dp, v).way == WAY_SHARED
					 : v->value.mode == VIP_SHARED;
}

/* ---- sending ---- */

static void query_counts(struct flood *f);

static void burst_end(struct flood *f, struct ear *e)
{
	struct burst b = e->burst;

	e->burst = (struct burst){};
	if (b.kind == FLOOD_ECHO) {
		peer_call_send_reply(b.call, json_pack("{si}", "sent", b.sent));
	} else if (b.kind == FLOOD_COORDINATOR) {
		f->trial.sent = b.sent;
		query_counts(f);
	}
}

/*
 * A burst ends one step after its last frame, which has arrived by then. The frames follow the clock, because
 * a busy node would otherwise test a lower rate than it reports.
 */
static void on_step(uv_timer_t *t)
{
	struct flood *f = t->data;
	bool any = false;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &f->dp->vips[i];
		struct burst *b = &f->ear[i].burst;
		unsigned int elapsed_ms = MIN(uv_now(t->loop) - b->began_ms + STEP_MS, LARGE_MS);
		unsigned int due = b->frames > FLOOD_FEW ? b->frames * elapsed_ms / LARGE_MS : b->frames;

		if (b->tried == b->frames) {
			burst_end(f, &f->ear[i]);
			continue;
		}
		b->sent += flood_probe_send(f->ear[i].fd, v->value.mac, v->link.mac, b->kind, due - b->tried);
		b->tried = due;
		any = true;
	}
	if (!any)
		uv_timer_stop(t);
}

static void burst_begin(struct flood *f, struct ear *e, struct burst b)
{
	e->burst = b;
	e->burst.began_ms = uv_now(f->step.loop);
	if (!uv_is_active((uv_handle_t *)&f->step))
		uv_timer_start(&f->step, on_step, 0, STEP_MS);
}

/* ---- request handlers on every node ---- */

/* Returns the probe state for the requested VIP, or NULL after sending an error reply. */
static struct ear *probe_for_request(struct netd *n, json_t *request, struct peer_call *call)
{
	struct flood *f = n->datapath ? n->datapath->flood : nullptr;
	json_int_t index = field_int(request, "index");

	if (f && index >= 0 && index < DATAPATH_VIPS && f->ear[index].fd >= 0 && f->dp->vips[index].exposed)
		return &f->ear[index];
	peer_call_send_reply(call,
			     error_new(KIND_FAILED, REMEDY_BY_CALLER, "the VIP is not exposed on this node"));
	return nullptr;
}

static void on_echo(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	json_int_t frames = field_int(request, "frames");
	struct ear *e = probe_for_request(arg, request, call);
	struct netd *n = arg;

	if (e && (e->burst.kind || frames < 1 || frames > FLOOD_MOST))
		peer_call_send_reply(call,
				     error_new(KIND_FAILED, REMEDY_BY_CALLER,
					       "a probe is already running, or the frame count is invalid"));
	else if (e)
		burst_begin(n->datapath->flood, e,
			    (struct burst){.kind = FLOOD_ECHO, .frames = (unsigned int)frames, .call = call});
}

/* Returns the clients' recent packets per second. */
static unsigned int traffic(struct datapath *dp, struct ear *e)
{
	uint64_t now = uv_now(dp->netd->loop), packets = 0, rate = 0;
	struct dip_stats stats;

	if (now - e->counted_ms < RATE_MS)
		return e->rate;
	if (!dp->bpf || dip_bpf_read_vip_stats(dp->bpf, dp->vips[e - dp->flood->ear].slot, &stats))
		return 0;
	for (int reason = 0; reason < DIP_REASONS_MAX; reason++)
		packets += reason == DIP_R_PROBE ? 0 : stats.reason[DIP_IN][reason];
	if (e->counted_ms && packets > e->packets)
		rate = (packets - e->packets) * 1000 / (now - e->counted_ms);
	e->packets = packets;
	e->counted_ms = now;
	e->rate = MIN(rate, FLOOD_MOST);
	return e->rate;
}

static void on_count_request(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct ear *e = probe_for_request(arg, request, call);
	struct datapath *dp = ((struct netd *)arg)->datapath;
	struct way_entry way;
	unsigned int heard;

	if (!e)
		return;
	way = way_entry_get(dp, &dp->vips[e - dp->flood->ear]);
	heard = flood_probe_received(e->fd);
	/* The VIP must not return to the shared MAC while a gateway rejects that. */
	if (gateway_test_has_failed(&way))
		heard = 0;
	peer_call_send_reply(call, json_pack("{si,si,si}", "kind", e->kind, "heard", heard, "traffic",
					     traffic(dp, e)));
}

/* ---- coordinator ---- */

static unsigned int failed_at(const struct way_entry *way)
{
	return way->way == WAY_DIRECTOR ? way->rate ?: FLOOD_FEW : 0;
}

static void trial_end(struct flood *f)
{
	f->trial.state = TRIAL_NONE;
	begin_trial(f);
}

static void on_mode_written(void *arg, const struct kddm_batch_result *res)
{
	if (put(arg))
		trial_end(arg);
}

static void write_mode(struct flood *f, const struct vip *v, const struct way_entry *way)
{
	struct kddm_batch *b = kddm_batch_new(f->dp->netd->kddm, true);
	struct ipaddr addr = vip_ip_address(v);

	if (!b || way_entry_put(f->dp, b, v, way) <= 0) {
		kddm_batch_free(b);
		trial_end(f);
		return;
	}
	log_notice("%s %s: %s", ipaddr_text(&addr),
		   way->way == WAY_DIRECTOR ? "switches to director mode" : "uses the shared MAC", way->why);
	f->trial.state = TRIAL_WRITES;
	f->refs++;
	kddm_batch_submit(b, on_mode_written, f);
}

/* Returns the mode that the trial's results suggest, or WAY_UNKNOWN if no other node took part. */
static struct way_entry evaluate_trial(struct flood *f, json_t *answers, struct flood_record *record)
{
	const char *self = datapath_node_name(f->dp, datapath_own_node_number(f->dp)), *node;
	struct way_entry way = {.why = "all nodes receive frames sent to the shared MAC"};
	json_t *answer;

	record->traffic = 0;
	record->heard = f->trial.frames;
	json_object_foreach(answers, node, answer)
	{
		bool own = !strcmp(node, self);
		unsigned int sent = own ? f->trial.echoed : f->trial.sent;
		int kind, heard, rate;

		if (json_unpack(answer, "{si,si,si}", "kind", &kind, "heard", &heard, "traffic", &rate) ||
		    kind != (own ? FLOOD_ECHO : FLOOD_COORDINATOR) || !sent)
			continue;
		if (rate > (int)record->traffic)
			record->traffic = rate;
		record->heard = MIN(record->heard, (unsigned int)heard);
		if (!own && !way.way)
			way.way = WAY_SHARED;
		if (flood_passed(sent, heard) || way.way == WAY_DIRECTOR)
			continue;
		way = (struct way_entry){.way = WAY_DIRECTOR, .rate = f->trial.frames};
		snprintf(way.why, sizeof(way.why), "%.64s received %d of %u frames%s sent to the shared MAC",
			 node, heard, sent, f->trial.frames > FLOOD_FEW ? " a second" : "");
	}
	return way;
}

static void on_counts(void *arg, json_t *answers)
{
	struct flood *f = arg;
	struct way_entry stands, found;
	const struct vip *v;
	struct ear *e;
	uint64_t now;

	if (!put(f))
		return;
	v = &f->dp->vips[f->trial.index];
	e = &f->ear[f->trial.index];
	now = uv_now(f->dp->netd->loop);
	if (e->fd < 0 || e->since_ms != f->trial.since_ms) {
		trial_end(f);
		return;
	}
	stands = way_entry_get(f->dp, v);
	found = evaluate_trial(f, answers, &e->record);
	/* A NIC that resets for XDP misses frames. A director would detach XDP again, and so on. */
	if (!found.way || (found.way == WAY_DIRECTOR && vips_xdp_is_turn_taken(f->dp)))
		e->record = (struct flood_record){.trial_ms = now};
	else if (!stands.way && found.way == WAY_SHARED && !e->decide_ms &&
		 gateway_test_has_gateways(f->gateways, f->trial.index))
		e->decide_ms = now + GATEWAY_FIRST_RESULT_MS;
	else if (flood_record_trial(&e->record, failed_at(&stands), f->trial.frames, found.way == WAY_SHARED,
				    now) ||
		 (!stands.way && found.way == WAY_SHARED)) {
		write_mode(f, v, &found);
		return;
	}
	trial_end(f);
}

/* Queries all nodes once both bursts have finished. */
static void query_counts(struct flood *f)
{
	json_t *request;

	if (--f->trial.waits || !f->dp)
		return;
	f->trial.state = TRIAL_ASKS;
	f->refs++;
	request = json_pack("{si}", "index", f->trial.index);
	datapath_ask(f->dp, 0, "flood-heard", request, ASK_MS, on_counts, f);
	json_decref(request);
}

static void on_echo_done(void *arg, int status, json_t *answer)
{
	struct flood *f = arg;

	if (!put(f))
		return;
	f->trial.echoed = (unsigned int)field_int(answer, "sent");
	query_counts(f);
}

/* Starts a trial for this VIP. Returns false if none is due. */
static bool try_address(struct flood *f, int index)
{
	const struct vip *v = &f->dp->vips[index];
	struct ear *e = &f->ear[index];
	struct way_entry stands;
	uint32_t nodes[NODES_MAX];
	unsigned int frames;
	json_t *request;
	size_t n;

	if (e->kind != FLOOD_ECHO || e->burst.kind || !v->exposed)
		return false;
	stands = way_entry_get(f->dp, v);
	if (gateway_test_has_failed(&stands) || uv_now(f->dp->netd->loop) < e->decide_ms)
		return false;
	frames = flood_due(&e->record, failed_at(&stands), uv_now(f->dp->netd->loop));
	n = frames ? list_participants(f->dp, v, nodes) : 0;
	if (n < 2)
		return false;
	f->trial = (struct trial){
		.state = TRIAL_SENDS, .index = index, .since_ms = e->since_ms, .frames = frames, .waits = 2};
	burst_begin(f, e, (struct burst){.kind = FLOOD_COORDINATOR, .frames = frames});
	f->refs++;
	request = json_pack("{si,si}", "index", index, "frames", frames);
	peer_call(f->dp->netd->peers, nodes[1 + f->trials++ % (n - 1)], "flood-echo", request, ASK_MS,
		  on_echo_done, f);
	json_decref(request);
	return true;
}

/* Goes through the VIPs round-robin, starting after the one tested last. */
static void begin_trial(void *arg)
{
	struct flood *f = arg;

	for (int i = 1; i <= DATAPATH_VIPS && f->trial.state == TRIAL_NONE && f->dp->synced; i++)
		if (try_address(f, (f->trial.index + i) % DATAPATH_VIPS))
			return;
}

/* ---- start and stop ---- */

static void probe_close(struct flood *f, struct ear *e)
{
	burst_end(f, e);
	if (e->fd >= 0)
		close(e->fd);
	*e = (struct ear){.fd = -1};
}

static void probe_update(struct flood *f, struct ear *e, const struct vip *v)
{
	bool wanted = f->dp->synced && v->exposed && v->value.mode == VIP_AUTO;
	uint32_t nodes[NODES_MAX];
	enum flood_kind kind;

	if (e->fd >= 0 && (!wanted || e->ifindex != v->link.index || e->since_ms != v->value.since_ms))
		probe_close(f, e);
	if (!wanted)
		return;
	if (e->fd < 0)
		*e = (struct ear){.fd = flood_probe_open(v->link.index),
				  .ifindex = v->link.index,
				  .since_ms = v->value.since_ms};
	kind = list_participants(f->dp, v, nodes) && nodes[0] == datapath_own_node_number(f->dp)
		       ? FLOOD_ECHO
		       : FLOOD_COORDINATOR;
	if (e->fd >= 0 && kind != e->kind && !flood_probe_listen(e->fd, v->value.mac, kind))
		e->kind = kind;
}

/* The first test of the gateways starts together with the one between the nodes, which must finish first. */
static bool needs_gateway_test(const struct datapath *dp, const struct vip *v)
{
	uint32_t nodes[NODES_MAX];
	enum way way;

	if (!dp->synced || !v->exposed || v->value.mode != VIP_AUTO)
		return false;
	way = way_entry_get(dp, v).way;
	return way ? way == WAY_SHARED : list_participants(dp, v, nodes);
}

/* XDP and LRO depend on the results. */
static void apply_results(struct flood *f)
{
	bool changed = false;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &f->dp->vips[i];
		enum way way = v->used ? way_entry_get(f->dp, v).way : WAY_UNKNOWN;

		changed |= way != f->applied[i];
		f->applied[i] = way;
	}
	if (changed)
		vips_apply_to_kernel(f->dp);
}

void flood_update(struct datapath *dp)
{
	apply_results(dp->flood);
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		probe_update(dp->flood, &dp->flood->ear[i], &dp->vips[i]);
		gateway_test_update(dp->flood->gateways, i, needs_gateway_test(dp, &dp->vips[i]));
	}
	begin_trial(dp->flood);
}

int flood_start(struct datapath *dp)
{
	struct flood *f = calloc(1, sizeof(*f));

	if (f)
		f->gateways = gateway_test_new(dp);
	if (!f || !f->gateways) {
		free(f);
		return -ENOMEM;
	}
	f->dp = dp;
	f->refs = 1;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		f->ear[i].fd = -1;
	uv_timer_init(dp->netd->loop, &f->step);
	f->step.data = f;
	f->tick = (struct beat){.every_ms = TICK_MS, .due = begin_trial, .arg = f};
	beat_start(&f->tick);
	dp->flood = f;
	return peer_register_call_handler(dp->netd->peers, "flood-echo", on_echo, dp->netd)
		       ?: peer_register_call_handler(dp->netd->peers, "flood-heard", on_count_request,
						     dp->netd);
}

static void on_closed(uv_handle_t *timer)
{
	put(timer->data);
}

void flood_stop(struct datapath *dp)
{
	struct flood *f = dp->flood;

	if (!f)
		return;
	dp->flood = nullptr;
	f->dp = nullptr;
	beat_stop(&f->tick);
	gateway_test_free(f->gateways);
	for (int i = 0; i < DATAPATH_VIPS; i++)
		probe_close(f, &f->ear[i]);
	uv_close((uv_handle_t *)&f->step, on_closed);
}
