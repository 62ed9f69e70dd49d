// SPDX-License-Identifier: GPL-2.0
#include "progress.h"

#include <string.h>
#include <sys/param.h>

#include "source.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/proto/relay/pace.h"

#define SAMPLE_MS 900 /* a little less than the interval at which a waiting command asks */
#define NS_PER_MS 1000000

static uint64_t bytes_left(const struct move_progress *p)
{
	return p->left[PART_IMAGES] + p->left[PART_MEMORY] + p->left[PART_DATA];
}

static void sample(struct move_source *s)
{
	struct move_progress *p = &s->progress;
	const uint64_t now = (uv_hrtime() - s->t_start) / NS_PER_MS, ms = now - p->sample.ms;
	const uint64_t sent = pace_get_bytes_sent(s->bulk.pace);

	if (ms < SAMPLE_MS)
		return;
	p->rate = (sent - p->sample.sent) * 1000 / ms;
	p->change_rate = (p->changed - p->sample.changed) * 1000 / ms;
	p->sample = (typeof(p->sample)){now, sent, p->changed};
}

/* The estimate before the freeze cannot foresee a burst of changes. Events come only from a long transfer. */
static void enforce_max_pause(struct move_source *s)
{
	const uint64_t ms = (uv_hrtime() - s->t_freeze) / NS_PER_MS;

	if (!s->max_pause_ms || s->t_freeze == s->t_start || ms <= s->max_pause_ms ||
	    bytes_left(&s->progress) <= CONVERGED_MAX || move_source_must_stop_steps(s))
		return;
	s->again = AGAIN_MOMENTARY;
	move_source_fail_as(s, KIND_MAX_PAUSE,
			    "refused by --max-pause: after a freeze of %llu ms, %.0f MB were still to be "
			    "sent; raise --max-pause, or try again when the application changes less",
			    (unsigned long long)ms, (double)bytes_left(&s->progress) / (1 << 20));
}

static void count_read_bytes(struct move_source *s, enum move_part part, uint64_t position)
{
	struct move_progress *p = &s->progress;

	p->read += position - (position < p->position[part] ? 0 : p->position[part]);
	p->position[part] = position;
	p->sent_of_read = pace_get_bytes_sent(s->bulk.pace);
}

/* The bytes that are left and those that change are counted before compression. */
static json_t *time_left(const struct move_progress *p, uint64_t change_rate)
{
	const double ratio = p->sent_of_read ? MAX((double)p->read / (double)p->sent_of_read, 1) : 1;
	const double gain = (double)p->rate * ratio - (double)change_rate;

	return gain >= 1 ? json_integer((json_int_t)((double)bytes_left(p) * 1000 / gain)) : nullptr;
}

void move_progress_update_from_supervisor_event(struct netd *n, const char *app,
						const struct transfer_progress *event)
{
	struct move_source *s = move_source_find(n, app);
	const char *what = event->what ?: "";
	const enum move_part part = !strcmp(what, "data")     ? PART_DATA
				    : !strcmp(what, "memory") ? PART_MEMORY
							      : PART_IMAGES;

	if (!s || !s->bulk.pace)
		return;
	s->progress.left[part] = event->of > event->bytes ? event->of - event->bytes : 0;
	count_read_bytes(s, part, event->bytes);
	if (part == PART_DATA) {
		s->progress.changed = event->changed;
		move_data_dir_stream_record_totals(s, event);
	}
	sample(s);
	enforce_max_pause(s);
}

json_t *move_progress_to_json(struct move_source *s)
{
	const struct move_progress *p = &s->progress;
	uint64_t change_rate;

	sample(s);
	change_rate = p->change_rate + p->dirty_rate;
	return json_pack("{sI sI sI so? so? so?}", "sent_bytes",
			 (json_int_t)pace_get_bytes_sent(s->bulk.pace), "left_bytes",
			 (json_int_t)bytes_left(p), "send_rate", (json_int_t)p->rate, "change_rate",
			 p->changed || p->dirty_known ? json_integer((json_int_t)change_rate) : nullptr,
			 "left_ms", time_left(p, change_rate), "throttle_percent",
			 p->throttle ? json_integer(p->throttle) : nullptr);
}
