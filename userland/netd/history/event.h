/* SPDX-License-Identifier: GPL-2.0 */
/* One event of the history. Its stored form is a line of tab-separated fields, to which a later release may append. */
#ifndef SSI_EVENT_H
#define SSI_EVENT_H

#include <jansson.h>
#include <stdint.h>

#define EVENT_TEXT_SIZE 1020

/* Each class has a limit of its own, so that frequent events do not displace rare ones. The numbers are stored. */
enum event_class {
	EVENTS_RARE,
	EVENTS_COMMAND,
	EVENTS_ROUTINE,
	EVENTS_RUN,
	EVENTS_FAILED_RUN,
	EVENT_CLASSES
};

/* Orders the events. */
struct event_position {
	uint64_t index; /* of the log entry */
	uint64_t stamp; /* Unix time in nanoseconds, with the writer's node number in the lowest bits */
};

/* A writer may leave any member 0 or NULL. A stored event has all strings. */
struct event {
	uint64_t id; /* an event replaces an earlier one with its ID; see event_id() */
	struct event_position at;
	uint64_t time_ms;
	/* The downtime of a migration in microseconds, the serial that a command gave a service, or 1 for a planned death. */
	uint64_t value;
	enum event_class group;
	bool important; /* the programs in notify.d get the event */
	const char *type, *object, *event, *node, *actor, *cause, *detail;
};

/* Returns an ID on which several writers agree. */
uint64_t event_id(const char *what, const char *name, uint64_t number);
bool event_position_before(struct event_position a, struct event_position b);

/* Shortens the strings, and replaces their control characters. Returns the length. */
size_t event_encode(const struct event *e, char text[EVENT_TEXT_SIZE]);
/* The strings of *e point into `text`, which is modified. The ID is not part of the text. */
bool event_decode(char *text, struct event *e);

#define POSITION_SIZE 48
const char *event_position_format(struct event_position at, char text[POSITION_SIZE]);
struct event_position event_position_parse(const char *text);
json_t *event_to_json(const struct event *e);

#endif
