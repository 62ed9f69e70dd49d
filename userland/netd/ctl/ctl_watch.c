/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Events for `netctl watch`. Recent events are kept in a ring as serialized lines with sequence numbers.
 * Each watcher has only a cursor into the ring, so a slow or reconnecting watcher costs no memory and can
 * be told how many events it missed ("lost"). Sequence numbers start at the Unix time in ms, so that they
 * keep growing across restarts of netd.
 */
#include <string.h>
#include <time.h>

#include "ctl_internal.h"
#include "userland/lib/proto/messages/ctl.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"

#define PUMP_BYTES (64 << 10) /* maximum bytes queued per watcher */

static void drop_first(struct ctl_event_ring *e)
{
	size_t i = e->first++ % CTL_EVENTS;

	e->bytes -= e->slot[i].len;
	free(e->slot[i].line);
	e->slot[i].line = nullptr;
}

static char *event_line(uint64_t seq, const char *kind, json_t *object, size_t *len)
{
	json_t *event = json_pack("{s:I, s:o, s:s}", "seq", (json_int_t)seq, "time",
				  ctl_time_to_json(realtime_ms()), "kind", kind);
	json_t *line = nullptr;
	char *text = nullptr;

	if (event && (!object || json_object_update_missing(event, object) == 0))
		line = json_pack("{s:O}", "event", event);
	if (line)
		text = jsonline_text(line, len);
	json_decref(line);
	json_decref(event);
	return text;
}

void ctl_publish_event_to_watchers(struct ctl_server *c, const char *kind, json_t *object)
{
	struct ctl_event_ring *e = &c->events;
	struct ctl_request *r, *next;
	size_t i = e->next % CTL_EVENTS, len = 0;
	char *line;

	if (!c->ready) { /* events from replaying the Raft log are not new */
		json_decref(object);
		return;
	}
	line = event_line(e->next, kind, object, &len);
	json_decref(object);
	if (!line) {
		log_debug("ctl: a '%s' event is too long", kind);
		return;
	}
	if (e->next - e->first == CTL_EVENTS)
		drop_first(e);
	e->slot[i].line = line;
	e->slot[i].len = len;
	snprintf(e->slot[i].kind, sizeof(e->slot[i].kind), "%s", kind);
	e->bytes += len;
	e->next++;
	while (e->bytes > CTL_EVENTS_BYTES && e->next - e->first > 1)
		drop_first(e);
	for (r = LIST_FIRST(&c->requests); r; r = next) {
		next = LIST_NEXT(r, link);
		if (r->watching && STAILQ_EMPTY(&r->out))
			ctl_conn_flush(r);
	}
}

static bool watcher_wants(struct ctl_request *r, const char *kind)
{
	json_t *k;
	size_t i;

	json_array_foreach(r->kinds, i,
			   k) if (json_is_string(k) && !strcmp(json_string_value(k), kind)) return true;
	return !r->kinds;
}

/*
 * The watcher's cursor has fallen out of the ring. Send a "lost" event and continue with the oldest
 * buffered event. Events of an earlier netd process cannot be counted, so they are only flagged
 * ("restarted").
 */
static void queue_lost_event(struct ctl_request *r, const struct ctl_event_ring *e)
{
	bool restarted = r->cursor + 1 < e->start;
	uint64_t from = restarted ? e->start : r->cursor + 1;
	json_t *object =
		json_pack("{s:I, s:b}", "count", (json_int_t)(e->first - from), "restarted", restarted);
	size_t len;
	char *line = event_line(e->first - 1, "lost", object, &len);

	json_decref(object);
	r->cursor = e->first - 1;
	if (line)
		ctl_conn_queue_output_line(r, line, len);
}

void ctl_watch_queue_pending_events(struct ctl_request *r)
{
	struct ctl_event_ring *e = &r->ctl->events;

	if (r->cursor + 1 < e->first)
		queue_lost_event(r, e);
	while (r->cursor + 1 < e->next && r->queued < PUMP_BYTES) {
		size_t i = ++r->cursor % CTL_EVENTS;
		char *copy;

		if (!watcher_wants(r, e->slot[i].kind))
			continue;
		copy = strdup(e->slot[i].line);
		if (copy)
			ctl_conn_queue_output_line(r, copy, e->slot[i].len);
	}
}

static void watch(void *arg, struct ctl_request *r, json_t *args)
{
	struct ctl_server *c = arg;
	const struct watch_arguments given = DECODE(watch_arguments, args);
	int64_t since = given_or(given.since, -1);

	r->kinds = json_incref(given.kinds);
	/* A sequence number in the future came from another node, or from before the clock was set back. */
	if ((uint64_t)since >= c->events.next)
		since = since < 0 ? (int64_t)c->events.next - 1 : 0;
	r->cursor = (uint64_t)since;
	r->held = false; /* from now on only the event ring produces output */
	r->watching = true;
	ctl_conn_flush(r);
}

void ctl_watch_init(struct ctl_server *c)
{
	c->events.start = c->events.first = c->events.next = realtime_ms();
	ctl_register_command(c, "watch", CTL_MEMBER, watch, c);
}

void ctl_watch_cleanup(struct ctl_server *c)
{
	while (c->events.first < c->events.next)
		drop_first(&c->events);
}
