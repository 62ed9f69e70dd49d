/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netctl watch: print events as they occur, one per line. After a netd restart it resumes from the last
 * event seen. A gap is reported as an event of kind "lost".
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

#define RETRY_MS 200
#define RETRIES	 50 /* long enough for netd to restart */

struct watch {
	struct netctl *c;
	json_int_t seq; /* sequence number of the last event, or -1 */
};

/* Explain which events were lost and why. */
static void print_lost(json_t *event)
{
	long long count = field_int(event, "count");

	if (field_true(event, "restarted"))
		printf(" earlier events are missing: netd was restarted, or the sequence number is from "
		       "another node");
	if (count)
		printf(" %lld event%s missing: netd's event buffer overflowed", count,
		       count == 1 ? " is" : "s are");
	printf("\n");
}

static void print_event(struct netctl *c, json_t *event)
{
	const char *time = field_text(event, "time");
	const char *kind = field_string(event, "kind") ?: "?";
	const char *key;
	json_t *value;

	if (c->json) {
		json_dumpf(event, stdout, JSON_COMPACT | JSON_REAL_PRECISION(8));
		printf("\n");
		return;
	}
	printf("%s%.12s%s %s%-8s%s", print_on(PRINT_DIM), strlen(time) > 11 ? time + 11 : time,
	       print_off(PRINT_DIM), print_on(PRINT_CYAN), kind, print_off(PRINT_CYAN));
	if (!strcmp(kind, "lost")) {
		print_lost(event);
		return;
	}
	json_object_foreach(event, key, value)
	{
		_free_ char *text = nullptr;

		if (!strcmp(key, "time") || !strcmp(key, "kind") || !strcmp(key, "seq") ||
		    !strcmp(key, "since"))
			continue;
		text = table_text(value, 0);
		if (text && strcmp(text, "-"))
			printf(" %s=%s", key, text);
	}
	printf("\n");
}

static void on_event(void *arg, json_t *event)
{
	struct watch *w = arg;

	w->seq = field_int(event, "seq");
	print_event(w->c, event);
	netctl_flush();
}

static json_t *arguments(struct watch *w)
{
	json_t *args = json_object(), *kinds = json_array();
	int i;

	for (i = 0; i < w->c->n_rest; i++)
		json_array_append_new(kinds, json_string(w->c->rest[i]));
	if (w->seq >= 0)
		json_object_set_new(args, "since", json_integer(w->seq));
	if (json_array_size(kinds))
		json_object_set(args, "kinds", kinds);
	json_decref(kinds);
	return args;
}

static int run_watch(struct netctl *c)
{
	const char *since = netctl_option(c, "since");
	struct watch w = {.c = c, .seq = since ? atoll(since) : -1};
	const struct timespec pause = {.tv_nsec = RETRY_MS * 1000000L};
	bool has_begun = false;
	int r, left = 0;

	for (;;) {
		json_t *args = arguments(&w), *answer = nullptr;
		struct jsonline j;

		r = netdclient_open(&j);
		if (r == 0) {
			left = RETRIES;
			r = netdclient_talk(&j, "watch", args, on_event, &w, &answer);
			jsonline_close(&j);
		}
		json_decref(args);
		/* A watch that has begun outlasts a restart of netd, however long the tables take to load. */
		if (r == 0 && has_begun && field_int(answer, "code") == EXIT_NO_QUORUM) {
			json_decref(answer);
		} else if (r == 0) { /* netd ends a watch only with an error */
			r = print_error((int)field_int(answer, "code") ?: EXIT_FAILED,
					field_string(answer, "remedy"), "%s",
					field_string(answer, "error") ?: "the watch ended");
			json_decref(answer);
			return r;
		}
		if (left-- <= 0)
			return netctl_no_answer(r);
		has_begun = true;
		nanosleep(&pause, nullptr);
	}
}

const struct netctl_command cmd_watch = {
	.name = "watch",
	.summary = "print events as they occur, one per line (with -j, as JSON objects)",
	.args = {{.value = "KIND",
		  .kind = VALUE_CHOICE,
		  .optional = true,
		  .many = true,
		  .choices = "node|vip|port|app|app-removed|app-exited|move|status"}},
	.options = {{"since", "SEQ", VALUE_NUMBER, nullptr, "start after this event, if netd still has it"}},
	.run = run_watch,
};
