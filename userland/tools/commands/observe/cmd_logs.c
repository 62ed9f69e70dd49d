// SPDX-License-Identifier: GPL-2.0
/* netctl logs: print the output of a service or a detached application. --follow continues across migrations. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "userland/lib/proto/formats/job_output.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/since.h"
#include "userland/tools/netctl.h"

static constexpr int LINES_MAX = 100000;
static constexpr int POLL_MS = 500;
/* A migration or a restart of netd leaves some polls unanswered. */
static constexpr int MAX_FAILED_POLLS = 40;

static const char *state_of(json_t *result)
{
	return field_text(json_array_get(result, 0), "state");
}

/* Replaces netd's stamps with RFC 3339 times: in UTC for JSON, and otherwise local, as --since reads them. */
static void format_times(struct netctl *c, json_t *log)
{
	json_t *stamps = json_object_get(log, "stamps");

	for (size_t i = 0; i < json_array_size(stamps); i++) {
		const json_int_t us = json_integer_value(json_array_get(stamps, i));
		const time_t seconds = us / 1000000;
		const struct tm *tm = c->json ? gmtime(&seconds) : localtime(&seconds);
		char date[32], zone[32] = "Z";

		strftime(date, sizeof(date), "%FT%T", tm);
		if (tm->tm_gmtoff)
			snprintf(zone, sizeof(zone), "%+03ld:%02ld", tm->tm_gmtoff / 3600,
				 labs(tm->tm_gmtoff) / 60 % 60);
		json_array_set_new(stamps, i, json_sprintf("%s.%03lld%s", date, us / 1000 % 1000, zone));
	}
	json_object_set(log, "times", stamps);
	json_object_del(log, "stamps");
}

static void print_lines(struct netctl *c, json_t *log, size_t from)
{
	json_t *lines = json_object_get(log, "lines"), *times = json_object_get(log, "times");

	for (size_t i = from; i < json_array_size(lines); i++) {
		const char *line = json_string_value(json_array_get(lines, i)) ?: "";
		const char *time = json_string_value(json_array_get(times, i));
		json_auto_t *o = c->json ? json_pack("{ss ss*}", "line", line, "time", time) : nullptr;

		if (o)
			print_json(stdout, o, false);
		else
			printf("%s%s%s\n", time ?: "", time ? " " : "", line);
	}
	netctl_flush();
}

/* A reply holds only the last lines, and cuts long ones. */
static void report_rest_of_job(json_t *log)
{
	json_int_t shown = 0;
	json_t *line;
	size_t i;

	json_array_foreach(json_object_get(log, "lines"), i, line)
		shown += (json_int_t)json_string_length(line) + 1;
	if (shown < field_int(log, "bytes"))
		fprintf(stderr, "netctl: this is only a part of the output; read %s%s on %s\n",
			field_text(log, "file"), field_int(log, "bytes") > JOB_OUTPUT_FILE_MAX ? "{.1,}" : "",
			field_string(log, "node") ?: "the job's node");
}

static void report_omission(struct netctl *c, json_t *result, const char *which)
{
	if (!field_true(json_array_get(result, 0), "omitted"))
		return;
	netctl_flush();
	fprintf(stderr, "netctl: %s lines are left out; `journalctl -t %.*s` on its nodes has more\n", which,
		(int)strcspn(c->arg[0], "@"), c->arg[0]);
}

static void report_exit(struct netctl *c, json_t *result)
{
	json_t *log = json_array_get(result, 0), *missing = json_object_get(log, "missing"),
	       *full = json_object_get(log, "full");

	for (size_t i = 0; i < json_array_size(full); i++)
		fprintf(stderr,
			"netctl: the latest output from %s may be missing, because its disk is full or "
			"read-only\n",
			json_string_value(json_array_get(full, i)));
	for (size_t i = 0; i < json_array_size(missing); i++)
		fprintf(stderr, "netctl: any output from %s is missing, because that node is not up\n",
			json_string_value(json_array_get(missing, i)));
	if (json_object_get(log, "status"))
		fprintf(stderr, "netctl: %s has exited on %s with status %d\n", c->arg[0],
			field_text(log, "node"), (int)field_int(log, "status"));
	else if (!strcmp(state_of(result), "ended"))
		fprintf(stderr, "netctl: %s has exited on %s\n", c->arg[0], field_text(log, "node"));
}

/* ---- follow: poll the tail of the log ---- */

/*
 * Return true if `before` is an incomplete version of the line `now`. A truncated multibyte character
 * appears as '?'.
 */
static bool is_line_prefix(json_t *before, json_t *now)
{
	const char *begin = json_string_value(before), *whole = json_string_value(now);
	size_t len = begin ? strlen(begin) : 0;

	if (!len || !whole)
		return false;
	while (len && begin[len - 1] == '?')
		len--;
	return !strncmp(begin, whole, len);
}

/*
 * Return true if lines[at..] starts with before[from..]. *begun is set if the last of those lines has grown
 * since.
 */
static bool lines_overlap(json_t *before, size_t from, json_t *lines, size_t at, bool *begun)
{
	*begun = false;
	for (; from < json_array_size(before); from++, at++) {
		if (json_equal(json_array_get(before, from), json_array_get(lines, at)))
			continue;
		*begun = from + 1 == json_array_size(before) &&
			 is_line_prefix(json_array_get(before, from), json_array_get(lines, at));
		return *begun;
	}
	return true;
}

/*
 * Return the index of the first line that is new or was incomplete. Old lines may have been dropped from
 * the start, and after a migration the first line may be truncated.
 */
static size_t first_new(json_t *before, json_t *lines)
{
	size_t n = json_array_size(before);
	bool begun;

	for (size_t from = 0; from < n; from++)
		for (size_t cut = 0; cut < 2 && cut <= from; cut++)
			if (lines_overlap(before, from, lines, cut, &begun))
				return n - from + cut - begun;
	return 0;
}

/* Fetch the log again. Returns NULL if there is no answer. */
static json_t *fetch_log(json_t *args)
{
	json_t *answer = nullptr, *result;

	if (netdclient_call("logs", args, nullptr, nullptr, &answer) < 0)
		return nullptr;
	result = json_incref(json_object_get(answer, "result"));
	json_decref(answer);
	return result;
}

static int follow(struct netctl *c, json_t *args, json_t *result, size_t shown)
{
	const struct timespec pause = {.tv_nsec = POLL_MS * 1000000L};
	json_t *next, *cursor;
	json_t *lines = json_object_get(json_array_get(result, 0), "lines");
	int silent = 0;

	print_lines(c, json_array_get(result, 0),
		    json_array_size(lines) > shown ? json_array_size(lines) - shown : 0);
	while (strcmp(state_of(result), "ended") && silent < MAX_FAILED_POLLS) {
		nanosleep(&pause, nullptr);
		cursor = json_object_get(json_array_get(result, 0), "cursor");
		if (cursor) /* a service: netd returns only the new lines */
			json_object_update_new(args,
					       json_pack("{sO si}", "after", cursor, "lines", LINES_MAX));
		next = fetch_log(args);
		silent = next ? 0 : silent + 1;
		if (!next)
			continue;
		report_omission(c, next, "some");
		lines = json_object_get(json_array_get(next, 0), "lines");
		format_times(c, json_array_get(next, 0));
		print_lines(c, json_array_get(next, 0),
			    cursor ? 0
				   : first_new(json_object_get(json_array_get(result, 0), "lines"), lines));
		json_decref(result);
		result = next;
	}
	report_exit(c, result);
	json_decref(result);
	return silent < MAX_FAILED_POLLS ? EXIT_OK
					 : print_error(EXIT_FAILED, "see `netctl apps` and `netctl status`",
						       "the log of %s is no longer available", c->arg[0]);
}

/* ---- command ---- */

static int add_time_options(struct netctl *c, json_t *args)
{
	const char *since = netctl_option(c, "since");
	uint64_t ms;

	if (netctl_option(c, "timestamps"))
		json_object_set(args, "stamps", json_true());
	if (!since)
		return EXIT_OK;
	if (parse_since(since, (uint64_t)realtime_ms(), &ms) < 0 || ms > INT64_MAX / 1000)
		return print_error(EXIT_USAGE,
				   "specify a time such as 2h, yesterday, 14:30 or '2026-05-01 14:30'",
				   "logs: --since: bad value '%s'", since);
	json_object_update_new(args, json_pack("{s{sI} si}", "after", "*", (json_int_t)ms * 1000 - 1, "lines",
					       LINES_MAX));
	return EXIT_OK;
}

static int check_times(struct netctl *c, json_t *log)
{
	if ((netctl_option(c, "timestamps") || netctl_option(c, "since")) && !json_object_get(log, "cursor"))
		return print_error(EXIT_FAILED, "omit --since and --timestamps, or use `netctl service add`",
				   "%s is not a service, so its log has no times", c->arg[0]);
	return EXIT_OK;
}

static int run_logs(struct netctl *c)
{
	const char *lines = netctl_option(c, "lines");
	bool follows = netctl_option(c, "follow");
	json_auto_t *args = json_pack("{s:s}", "app", c->arg[0]);
	json_t *result = nullptr, *o;
	size_t i;
	int r = add_time_options(c, args);

	if (lines && !follows)
		json_object_set_new(args, "lines", json_integer(atoll(lines)));
	r = r ?: netctl_request(c, "logs", json_incref(args), nullptr, &result);
	format_times(c, json_array_get(result, 0));
	r = r ?: check_times(c, json_array_get(result, 0));
	if (r == EXIT_OK && follows)
		return follow(c, args, result, lines ? (size_t)atoll(lines) : SIZE_MAX);
	if (r == EXIT_OK && !netctl_json(c, result)) {
		if (!lines || json_array_size(json_object_get(json_array_get(result, 0), "lines")) <
				      (size_t)atoll(lines))
			report_omission(c, result, "older");
		json_array_foreach(result, i, o) print_lines(c, o, 0);
		if (!lines)
			report_rest_of_job(json_array_get(result, 0));
		report_exit(c, result);
	}
	json_decref(result);
	return r;
}

const struct netctl_command cmd_logs = {
	.name = "logs",
	.summary = "print the output of a service or detached application",
	.args = {{.value = "APP", .kind = VALUE_APP}},
	.options = {{"lines", "N", VALUE_NUMBER, nullptr,
		     "print the last N lines (default: 1000, at most 100000)"},
		    {"follow", nullptr, VALUE_NONE, nullptr,
		     "keep printing new output, also after a migration (or -f)"},
		    {"since", "TIME", VALUE_TEXT, nullptr,
		     "print a service's lines since 2h, today, yesterday, [YYYY-MM-DD] [HH:MM[:SS]], RFC "
		     "3339 or @SECONDS"},
		    {"timestamps", nullptr, VALUE_NONE, nullptr, "print the time of each line of a service"}},
	.run = run_logs,
};
