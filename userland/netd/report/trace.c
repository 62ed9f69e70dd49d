// SPDX-License-Identifier: GPL-2.0
/*
 * Flows traced on this node. The BPF programs emit an event for each packet of such a flow. The latest
 * events are buffered for trace_cmd.c, which may poll from any node. A trace expires when it is no longer
 * polled. The ring buffer is read only while a trace is active.
 */
#include "trace.h"

#include <arpa/inet.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <ssi/dip_steer.h>

#include "flow_arg.h"
#include "userland/lib/kernel/net/nl.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/bpf/dip_module.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/cleanup.h"

#define TRACE_EVENTS	2048 /* events buffered per trace; a power of two */
#define TRACE_ANSWER	512  /* events per reply, to keep replies small */
#define TRACE_EXPIRE_MS 5000

struct watched {
	struct dip_want want; /* the slot is free if want.on is 0 */
	uint64_t first, next; /* sequence numbers of the buffered events */
	uint64_t asked_ms;
	struct dip_trace event[TRACE_EVENTS];
};

struct trace {
	struct netd *netd;
	struct ring_buffer *ring;
	struct nl *module; /* trace events from the dip module; NULL if it is not loaded */
	struct watched *watched[DIP_WANTS_MAX];
	uv_poll_t poll;
	uv_timer_t timer;
	int handles;
};

static struct watched *watched_find(struct trace *t, uint32_t on, unsigned int *slot)
{
	for (unsigned int i = 0; i < DIP_WANTS_MAX; i++) {
		if (t->watched[i] && t->watched[i]->want.on == on) {
			*slot = i;
			return t->watched[i];
		}
	}
	return nullptr;
}

static int on_sample(void *ctx, void *data, size_t size)
{
	const struct dip_trace *e = data;
	struct watched *w;
	unsigned int slot;

	w = size >= sizeof(*e) ? watched_find(ctx, e->want, &slot) : nullptr;
	if (!w)
		return 0;
	w->event[w->next++ & (TRACE_EVENTS - 1)] = *e;
	if (w->next - w->first > TRACE_EVENTS)
		w->first++;
	return 0;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct trace *t = poll->data;

	ring_buffer__consume(t->ring);
}

/* ---- starting and stopping traces ---- */

static void on_closed(uv_handle_t *handle)
{
	struct trace *t = handle->data;

	if (!--t->handles)
		free(t);
}

void trace_stop(struct netd *n)
{
	struct trace *t = n->trace;
	struct dip_bpf *bpf;

	if (!t)
		return;
	n->trace = nullptr;
	bpf = datapath_get_bpf(n->datapath);
	for (unsigned int i = 0; i < DIP_WANTS_MAX; i++) {
		if (t->watched[i] && bpf)
			dip_bpf_set_flow_trace_filter(bpf, i, nullptr);
		free(t->watched[i]);
	}
	uv_poll_stop(&t->poll);
	ring_buffer__free(t->ring);
	nl_close(t->module);
	uv_close((uv_handle_t *)&t->poll, on_closed);
	uv_close((uv_handle_t *)&t->timer, on_closed);
}

static void unwatch(struct netd *n, unsigned int slot)
{
	struct trace *t = n->trace;
	bool any = false;

	dip_bpf_set_flow_trace_filter(datapath_get_bpf(n->datapath), slot, nullptr);
	free(t->watched[slot]);
	t->watched[slot] = nullptr;
	for (unsigned int i = 0; i < DIP_WANTS_MAX; i++)
		any |= t->watched[i] != nullptr;
	if (!any)
		trace_stop(n);
}

static void on_timer(uv_timer_t *timer)
{
	struct trace *t = timer->data;
	struct netd *n = t->netd;
	uint64_t now = uv_now(n->loop);

	for (unsigned int i = 0; i < DIP_WANTS_MAX && n->trace == t; i++)
		if (t->watched[i] && now - t->watched[i]->asked_ms > TRACE_EXPIRE_MS)
			unwatch(n, i);
}

static int trace_open(struct netd *n)
{
	struct trace *t = must(calloc(1, sizeof(*t)));
	int err;

	t->netd = n;
	t->ring = ring_buffer__new(dip_bpf_trace_ringbuf_fd(datapath_get_bpf(n->datapath)), on_sample, t,
				   nullptr);
	err = t->ring ? uv_poll_init(n->loop, &t->poll, ring_buffer__epoll_fd(t->ring)) : -errno;
	if (err) {
		ring_buffer__free(t->ring);
		free(t);
		return err;
	}
	ring_buffer__consume(t->ring); /* discard stale events of an earlier trace */
	uv_timer_init(n->loop, &t->timer);
	t->handles = 2;
	t->poll.data = t->timer.data = t;
	uv_poll_start(&t->poll, UV_READABLE, on_readable);
	uv_timer_start(&t->timer, on_timer, TRACE_EXPIRE_MS, TRACE_EXPIRE_MS / 4);
	n->trace = t;
	return 0;
}

static int watch(struct netd *n, const struct dip_want *want, struct watched **out)
{
	int err = n->trace ? 0 : trace_open(n);

	for (unsigned int i = 0; !err && i < DIP_WANTS_MAX; i++) {
		if (n->trace->watched[i])
			continue;
		*out = must(calloc(1, sizeof(**out)));
		(*out)->want = *want;
		n->trace->watched[i] = *out;
		dip_bpf_set_flow_trace_filter(datapath_get_bpf(n->datapath), i, want);
		return 0;
	}
	return err ? err : -EBUSY;
}

/* ---- peer requests ---- */

/* Convert a CLOCK_MONOTONIC timestamp to Unix time in µs. */
static int64_t unix_us(uint64_t monotonic_ns)
{
	return (clock_read_ns(CLOCK_REALTIME) - clock_read_ns(CLOCK_MONOTONIC) + (int64_t)monotonic_ns) /
	       1000;
}

static json_t *event_json(struct netd *n, const struct dip_trace *e)
{
	char dev[IF_NAMESIZE] = "";

	if_indextoname(e->ifindex, dev);
	return ENCODE(traced_packet, .us = (uint64_t)unix_us(e->time), .where = e->where,
		      .verdict = e->verdict, .reason = e->reason,
		      .other = e->node ? datapath_node_name(n->datapath, e->node) : "", .device = dev,
		      .bytes = (int)e->len, .client_port = ntohs(e->rport), .seq = e->seq,
		      .tcp_flags = e->tcp_flags, .icmp = e->flags & DIP_F_ERROR);
}

static json_t *answer(struct netd *n, const struct watched *w, uint64_t since)
{
	uint64_t from = since < w->first ? w->first : since, i = from;
	json_auto_t *list = json_array();

	for (; i < w->next && i - from < TRACE_ANSWER; i++)
		json_array_append_new(list, event_json(n, &w->event[i & (TRACE_EVENTS - 1)]));
	return ENCODE(trace_reply, .events = list, .next = i, .lost = from - since);
}

static const char *trace_error_text(int err)
{
	return err == -EBUSY	? "four flows are already being traced on this node"
	       : err == -ENODEV ? "no VIP is configured on this node"
				: strerror(-err);
}

/* Returns 0 or -EINVAL. */
static int read_want(const struct trace_poll *poll, struct dip_want *out)
{
	struct flow_arg f;

	if (!poll->id || flow_arg_parse(poll->json, &f))
		return -EINVAL;
	*out = (struct dip_want){
		.raddr = ipaddr_dip(&f.client),
		.laddr = ipaddr_dip(&f.vip),
		.rport = htons(f.client_port),
		.lport = htons(f.port),
		.family = f.vip.family,
		.proto = f.proto,
		.on = poll->id,
	};
	return 0;
}

static void on_trace(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct trace_poll poll = DECODE(trace_poll, request);
	json_int_t since = field_int(poll.since, member_own_node_name(n->member));
	struct watched *w = nullptr;
	struct dip_want want;
	unsigned int slot = 0;
	int err = read_want(&poll, &want);

	if (!err && n->trace)
		w = watched_find(n->trace, want.on, &slot);
	if (!err && poll.end) {
		if (w)
			unwatch(n, slot);
		peer_call_send_reply(call, json_object());
		return;
	}
	if (!err && !w)
		err = datapath_get_bpf(n->datapath) ? watch(n, &want, &w) : -ENODEV;
	if (err) {
		peer_call_send_reply(call, error_new(KIND_FAILED, "end another trace, or see `netctl vips`",
						     trace_error_text(err)));
		return;
	}
	w->asked_ms = uv_now(n->loop);
	ring_buffer__consume(n->trace->ring);
	dip_module_read_trace_events(&n->trace->module, on_sample, n->trace);
	peer_call_send_reply(call, answer(n, w, since > 0 ? (uint64_t)since : 0));
}

int trace_start(struct netd *n)
{
	trace_cmd_start(n);
	return peer_register_call_handler(n->peers, trace_call.name, on_trace, n);
}
