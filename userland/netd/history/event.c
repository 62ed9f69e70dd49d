// SPDX-License-Identifier: GPL-2.0
#include "event.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/lib/util/fnv.h"

#define WORD_MAX     64
#define SENTENCE_MAX 300

uint64_t event_id(const char *what, const char *name, uint64_t number)
{
	char text[192];

	snprintf(text, sizeof(text), "%s/%s/%" PRIu64, what, name, number);
	return fnv1a(FNV1A_START, text);
}

bool event_position_before(struct event_position a, struct event_position b)
{
	return a.index != b.index ? a.index < b.index : a.stamp < b.stamp;
}

const char *event_position_format(struct event_position at, char text[POSITION_SIZE])
{
	snprintf(text, POSITION_SIZE, "%" PRIu64 "-%" PRIx64, at.index, at.stamp);
	return text;
}

struct event_position event_position_parse(const char *text)
{
	char *end;
	const uint64_t index = strtoull(text, &end, 10);

	return (struct event_position){index, *end == '-' ? strtoull(end + 1, nullptr, 16) : 0};
}

static char *put_field(char *to, const char *field, size_t max)
{
	for (; field && *field && max; field++, max--)
		*to++ = (unsigned char)*field < ' ' ? ' ' : *field;
	*to++ = '\t';
	return to;
}

size_t event_encode(const struct event *e, char text[EVENT_TEXT_SIZE])
{
	const char *const words[] = {e->type, e->object, e->event, e->node, e->actor};
	char at[POSITION_SIZE];
	char *to = text + sprintf(text, "%s\t%" PRIu64 "\t%d\t%d\t", event_position_format(e->at, at),
				  e->value, (int)e->group, e->important);

	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		to = put_field(to, words[i], WORD_MAX);
	to = put_field(put_field(to, e->cause, SENTENCE_MAX), e->detail, SENTENCE_MAX);
	*to = '\0';
	return (size_t)(to - text);
}

bool event_decode(char *text, struct event *e)
{
	const char *at, *value, *group, *important;
	const char **const fields[] = {&at,	  &value,   &group,    &important, &e->type,  &e->object,
				       &e->event, &e->node, &e->actor, &e->cause,  &e->detail};

	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		*fields[i] = strsep(&text, "\t");
	if (!text)
		return false;
	e->at = event_position_parse(at);
	e->time_ms = e->at.stamp / 1000000;
	e->value = strtoull(value, nullptr, 10);
	e->group = (enum event_class)MIN(strtoul(group, nullptr, 10), EVENT_CLASSES - 1);
	e->important = *important == '1';
	return true;
}

static json_t *string_or_null(const char *text)
{
	return *text ? jsonline_string(text, EVENT_TEXT_SIZE) : json_null();
}

json_t *event_to_json(const struct event *e)
{
	char at[POSITION_SIZE], text[EVENT_TEXT_SIZE + 64];

	snprintf(text, sizeof(text), "%s%s%s: %s%s%s%s%s%s%s%s%s", e->type, *e->object ? " " : "", e->object,
		 e->event, *e->detail ? ", " : "", e->detail, *e->cause ? "; cause: " : "", e->cause,
		 *e->node ? "; node: " : "", e->node, *e->actor ? "; actor: " : "", e->actor);
	return json_pack("{ss so so so so so so so so sb so so*}", "id", event_position_format(e->at, at),
			 "time", ctl_time_to_json(e->time_ms), "type", string_or_null(e->type), "object",
			 string_or_null(e->object), "event", string_or_null(e->event), "node",
			 string_or_null(e->node), "actor", string_or_null(e->actor), "cause",
			 string_or_null(e->cause), "detail", string_or_null(e->detail), "important",
			 e->important, "text", string_or_null(text), "downtime_ms",
			 e->value && !strcmp(e->event, "migrated") ? json_real((double)e->value / 1000)
								   : nullptr);
}
