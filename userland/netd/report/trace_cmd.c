// SPDX-License-Identifier: GPL-2.0
/*
 * The `trace` command. Polls all nodes for the verdicts on a flow's packets and streams them to the client
 * in time order, until the client disconnects or the time is up. The timestamps come from each node's own
 * clock.
 */
#include "trace.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "flow_arg.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/system/bpf/dip_names.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/netd.h"
#include "userland/lib/util/cleanup.h"

#define ASK_EVERY_MS   200
#define ASK_TIMEOUT_MS 3000
#define SECONDS_MAX    86400

struct trace_request {
	struct netd *netd; /* n->datapath may become NULL while the trace runs */
	struct ctl_request *ctl;
	json_t *ask;	 /* the peer request; "since" holds one cursor per node */
	json_t *seen;	 /* per node: packets, lost, error */
	uint64_t end_ms; /* event loop time, 0 for no limit */
	bool over;
	uv_timer_t timer;
};

/* ---- one packet ---- */

static void tcp_text(int flags, char out[32])
{
	static const char *const names[] = {"FIN", "SYN", "RST", "PSH", "ACK", "URG", "ECE", "CWR"};

	out[0] = '\0';
	for (int i = 0; i < 8; i++) {
		if (!(flags & 1 << i))
			continue;
		if (out[0])
			strcat(out, ",");
		strcat(out, names[i]);
	}
}

static json_t *time_text(json_int_t us)
{
	time_t s = us / 1000000;
	char text[40], all[56];
	struct tm tm;

	strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", gmtime_r(&s, &tm));
	snprintf(all, sizeof(all), "%s.%06dZ", text, (int)(us % 1000000));
	return json_string(all);
}

/* Convert a peer's numeric trace event to its textual form. */
static json_t *packet(const char *node, json_t *event)
{
	const struct traced_packet e = DECODE(traced_packet, event);
	char tcp[32];

	tcp_text(e.tcp_flags, tcp);
	return json_pack("{so,ss,ss,ss,ss,ss,ss*,ss*,si,si,ss,sI,sb}", "time", time_text((json_int_t)e.us),
			 "node", node, "where", dip_where_name(e.where), "verdict",
			 dip_verdict_name(e.verdict), "reason", dip_reason_name(e.reason), "text",
			 dip_reason_text(e.reason), "for", e.other, "dev", e.device, "bytes", e.bytes,
			 "client_port", e.client_port, "flags", tcp, "seq", (json_int_t)e.seq, "icmp",
			 e.icmp);
}

/* ---- all nodes ---- */

static int by_time(const void *a, const void *b)
{
	json_int_t x = field_int(json_array_get(*(json_t *const *)a, 0), "us");
	json_int_t y = field_int(json_array_get(*(json_t *const *)b, 0), "us");

	return x < y ? -1 : x > y;
}

/* Sort the [event, node] pairs of all replies by time and send them to the client. */
static void send_sorted_events(struct trace_request *r, json_t *pairs)
{
	size_t n = json_array_size(pairs);
	json_t **list = must(calloc(n ? n : 1, sizeof(json_t *)));

	for (size_t i = 0; i < n; i++)
		list[i] = json_array_get(pairs, i);
	qsort(list, n, sizeof(json_t *), by_time);
	for (size_t i = 0; i < n; i++)
		ctl_send_event_to_client(r->ctl, packet(json_string_value(json_array_get(list[i], 1)),
							json_array_get(list[i], 0)));
	free(list);
}

/* Process one node's reply. Returns false if that node is not tracing the flow. */
static bool record_reply(struct trace_request *r, const char *node, json_t *answer, json_t *pairs)
{
	const struct trace_reply reply = DECODE(trace_reply, answer);
	json_t *seen = json_object_get(r->seen, node), *e;
	size_t i;

	if (!seen) {
		seen = json_pack("{ss,sI,sI,ss}", "node", node, "packets", (json_int_t)0, "lost",
				 (json_int_t)0, "error", "");
		json_object_set_new(r->seen, node, seen);
	}
	json_object_set(seen, "error", json_object_get(answer, "error") ?: json_object_get(seen, "error"));
	if (!reply.events)
		return false;
	json_object_set_new(DECODE(trace_poll, r->ask).since, node, json_integer((json_int_t)reply.next));
	json_object_set_new(seen, "lost", json_integer(field_int(seen, "lost") + (json_int_t)reply.lost));
	json_array_foreach(reply.events, i, e)
	{
		json_array_append_new(pairs, json_pack("[Os]", e, node));
		json_object_set_new(seen, "packets", json_integer(field_int(seen, "packets") + 1));
	}
	return true;
}

static void ignore(void *arg, json_t *answers)
{
}

static void on_timer_closed(uv_handle_t *handle)
{
	struct trace_request *r = handle->data;

	json_decref(r->ask);
	json_decref(r->seen);
	free(r);
}

static void finish(struct trace_request *r)
{
	json_t *list = json_array(), *o;
	const char *node;

	json_object_foreach(r->seen, node, o) json_array_append(list, o);
	json_object_set_new(r->ask, "end", json_true());
	if (r->netd->datapath)
		datapath_ask(r->netd->datapath, 0, trace_call.name, r->ask, ASK_TIMEOUT_MS, ignore, nullptr);
	ctl_reply_ok(r->ctl, list);
	uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}

static void ask(uv_timer_t *timer);

static void on_nodes_replied(void *arg, json_t *answers)
{
	struct trace_request *r = arg;
	json_t *pairs = json_array(), *answer;
	const char *node;
	bool any = false;

	json_object_foreach(answers, node, answer) any |= record_reply(r, node, answer, pairs);
	send_sorted_events(r, pairs);
	json_decref(pairs);
	if (r->over || !any || (r->end_ms && uv_now(r->netd->loop) >= r->end_ms))
		finish(r);
	else
		uv_timer_start(&r->timer, ask, ASK_EVERY_MS, 0);
}

static void ask(uv_timer_t *timer)
{
	struct trace_request *r = timer->data;

	if (r->over || !r->netd->datapath)
		finish(r);
	else
		datapath_ask(r->netd->datapath, 0, trace_call.name, r->ask, ASK_TIMEOUT_MS, on_nodes_replied,
			     r);
}

static void on_client_closed(void *arg)
{
	struct trace_request *r = arg;

	r->over = true;
}

static void cmd_trace(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct netd *n = arg;
	static const char usage[] = "usage: netctl trace CLIENT[:PORT] VIP:PORT [tcp|udp] [--seconds N]";
	const struct trace_arguments given = DECODE(trace_arguments, args);
	const int64_t seconds = given.seconds.value;
	json_auto_t *since = json_object();
	struct trace_request *r;
	struct flow_arg f;
	uint32_t id = 0;

	while (!id && getrandom(&id, sizeof(id), 0) < 0)
		;
	if (given.seconds.given && (seconds < 1 || seconds > SECONDS_MAX)) {
		ctl_fail(ctl, CTL_USAGE, usage, "the duration must be 1 to %d seconds", SECONDS_MAX);
		return;
	}
	if (!flow_arg_take(n->datapath, ctl, args, usage, &f))
		return;
	r = must(calloc(1, sizeof(*r)));
	*r = (struct trace_request){.netd = n, .ctl = ctl, .seen = json_object()};
	r->ask = ENCODE(trace_poll, .flow = given.flow, .id = id ?: 1, .since = since);
	r->end_ms = seconds ? uv_now(n->loop) + (uint64_t)seconds * 1000 : 0;
	uv_timer_init(n->loop, &r->timer);
	r->timer.data = r;
	ctl_set_disconnect_callback(ctl, on_client_closed, r);
	ask(&r->timer);
}

void trace_cmd_start(struct netd *n)
{
	ctl_register_command(n->ctl, "trace", CTL_ROOT | CTL_MEMBER, cmd_trace, n);
}
