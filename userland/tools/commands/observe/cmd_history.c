// SPDX-License-Identifier: GPL-2.0
/* netctl history and notify test. */
#include "cmd_history.h"

#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/since.h"
#include "userland/tools/netctl.h"

#define POLL_MS	      250
#define FOLLOW_LINES  10
#define RESTART_POLLS (30000 / POLL_MS) /* for netd to return */
#define SETTLE_POLLS  (2000 / POLL_MS)	/* for other nodes to react */
#define TEST_POLLS    (65000 / POLL_MS) /* netd kills a program earlier */

/* The widths only grow, so that the lines of --follow stay aligned. */
static struct column {
	const char *title, *field;
	int width;
} columns[] = {{"OBJECT", "object", 6}, {"EVENT", "event", 5}, {"NODE", "node", 4}, {"ACTOR", "actor", 5}};

#define for_each_column(c) for (struct column *c = columns; c < columns + ARRAY_SIZE(columns); c++)

static void print_event(json_t *e)
{
	const enum print_style style = field_true(e, "important") ? PRINT_YELLOW : PRINT_PLAIN;
	_free_ char *cause = table_text(json_object_get(e, "cause"), 0);
	_free_ char *detail = field_string(e, "detail") ? table_text(json_object_get(e, "detail"), 0)
							: nullptr;
	uint64_t ms = 0;
	char when[32];

	parse_since(field_text(e, "time"), 0, &ms);
	strftime(when, sizeof(when), "%F %T", localtime(&(time_t){(time_t)(ms / 1000)}));
	printf("%s%s  ", print_on(style), when);
	for_each_column(c)
	{
		_free_ char *text = table_text(json_object_get(e, c->field), 0);

		printf("%-*s  ", c->width, text ?: "-");
	}
	printf("%s%s%s%s\n", cause ?: "-", detail ? ": " : "", detail ?: "", print_off(style));
}

void history_print(json_t *events)
{
	static bool has_heading;

	for (size_t i = 0; i < json_array_size(events); i++)
		for_each_column(c) c->width =
			MAX(c->width, (int)strlen(field_text(json_array_get(events, i), c->field)));
	if (!has_heading && json_array_size(events)) {
		printf("%-21s", "TIME");
		for_each_column(c) printf("%-*s  ", c->width, c->title);
		printf("CAUSE\n");
		has_heading = true;
	}
	for (size_t i = 0; i < json_array_size(events); i++)
		print_event(json_array_get(events, i));
}

/* The downtime of a migration is added a moment after its event. */
static bool lacks_downtime(json_t *events)
{
	for (size_t i = 0; i < json_array_size(events); i++)
		if (field_equals(json_array_get(events, i), "event", "migrated") &&
		    !json_object_get(json_array_get(events, i), "downtime_ms"))
			return true;
	return false;
}

static int follow(struct netctl *c, json_t *args)
{
	for (int tries_left = 0, delays = 0;; usleep(POLL_MS * 1000)) {
		json_auto_t *answer = nullptr;
		int r = netctl_call(c, "history", json_incref(args), nullptr, &answer);
		json_t *events = json_object_get(answer, "result");

		if (r < 0 && tries_left-- > 0)
			continue;
		if ((r = r < 0 ? netctl_no_answer(r) : netctl_status_of(answer)))
			return r;
		if (lacks_downtime(events) && tries_left && delays++ < SETTLE_POLLS)
			continue;
		tries_left = RESTART_POLLS;
		delays = 0;
		for (size_t i = 0; i < json_array_size(events); i++) {
			json_object_set(args, "after", json_object_get(json_array_get(events, i), "id"));
			if (c->json)
				print_json(stdout, json_array_get(events, i), false);
		}
		if (!c->json)
			history_print(events);
		json_object_del(args, "lines");
		netctl_flush();
	}
}

static int run_history(struct netctl *c)
{
	const char *since = netctl_option(c, "since"), *lines = netctl_option(c, "lines");
	json_auto_t *args = json_pack("{ss*}", "name", c->arg[0]), *events = nullptr;
	uint64_t since_ms = 0;
	int r;

	if (since && parse_since(since, (uint64_t)realtime_ms(), &since_ms))
		return print_error(
			EXIT_USAGE,
			"use a duration such as 2h, or a time such as yesterday, 03:15 or 2026-05-31",
			"--since: invalid time '%s'", since);
	if (lines && !strtoll(lines, nullptr, 10)) /* --follow then has no event to continue from */
		since_ms = MAX(since_ms, (uint64_t)realtime_ms());
	json_object_set_new(args, "since_ms", json_integer((json_int_t)since_ms));
	if (lines || (netctl_option(c, "follow") && !since))
		json_object_set_new(args, "lines",
				    json_integer(lines ? strtoll(lines, nullptr, 10) : FOLLOW_LINES));
	if (netctl_option(c, "follow"))
		return follow(c, args);
	r = netctl_request(c, "history", json_incref(args), nullptr, &events);
	netctl_warn_if_stale(c);
	if (r != EXIT_OK || netctl_json(c, events))
		return r;
	history_print(events);
	if (!json_array_size(events))
		printf("no events%s\n", since_ms > (uint64_t)realtime_ms()
						? ", because that time is in the future"
					: c->arg[0] ? " with this name"
						    : "");
	return EXIT_OK;
}

const struct netctl_command cmd_history = {
	.name = "history",
	.summary = "list what has happened, who did it and why",
	.args = {{.value = "NAME", .kind = VALUE_TEXT, .optional = true}},
	.options = {{"since", "TIME", VALUE_TEXT, nullptr,
		     "list the events since a duration or local time: 2h, yesterday, 03:15, 2026-05-31"},
		    {"lines", "N", VALUE_NUMBER, nullptr, "list only the last N events"},
		    {"follow", nullptr, VALUE_NONE, nullptr,
		     "print the last ten events and then new ones, one per line also with -j (or -f)"}},
	.run = run_history,
};

/* ---- notify test ---- */

static size_t count_undelivered(json_t *programs, bool with_failed)
{
	size_t count = 0, i;
	json_t *p;

	json_array_foreach(programs, i, p)
		count += !field_true(p, "delivered") && (with_failed || !field_string(p, "failure"));
	return count;
}

static int run_notify_test(struct netctl *c)
{
	static const struct table_column shown[] = {{"PROGRAM", "program", TABLE_BOLD, nullptr},
						    {"NODE", "node", 0, nullptr},
						    {"DELIVERED", "delivered", 0, nullptr},
						    {"FAILURE", "failure", TABLE_HIDE, nullptr}};
	json_auto_t *args = json_pack("{sI}", "test", (json_int_t)realtime_ms()), *programs = nullptr;
	int r = netctl_request(c, "notify-test", json_incref(args), nullptr, &programs);

	for (int i = 0; !r && i < (count_undelivered(programs, false) ? TEST_POLLS : SETTLE_POLLS); i++) {
		if (i == SETTLE_POLLS && !c->json)
			fputs("netctl: waiting for the programs ...\n", stderr);
		usleep(POLL_MS * 1000);
		json_decref(take_ptr(programs));
		r = netctl_request(c, "notify-state", json_incref(args), nullptr, &programs);
	}
	if (r != EXIT_OK)
		return r;
	if (!json_array_size(programs))
		return print_error(EXIT_FAILED, "install an executable there; see `notify test` in netctl(8)",
				   "no node has an executable program in /etc/netssi/notify.d");
	netctl_show(c, programs, shown, ARRAY_SIZE(shown), "");
	if (count_undelivered(programs, true))
		return print_error(EXIT_FAILED, "`journalctl -u netd` on its node has its messages",
				   "a program has not accepted the event, and will get it again");
	return EXIT_OK;
}

const struct netctl_command cmd_notify_test = {
	.name = "notify test",
	.summary = "send a test event to the programs in /etc/netssi/notify.d",
	.run = run_notify_test,
};
