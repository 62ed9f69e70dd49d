// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/shadow_wait.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/escape.h"

#define POLL_MS	   100
#define START_MS   500	/* for a job to be admitted */
#define LASTING_MS 5000 /* a program that has just started often blocks a few rounds */
#define WAIT_MS	   15000

/* The worst state of all instances counts. */
enum progress { NOT_RUNNING, USABLE, FILLING, BLOCKED };

static bool belongs_to(const char *app, const char *name)
{
	return !strncmp(app, name, strlen(name)) && strchr("@", app[strlen(name)]);
}

static bool is_outdated(json_t *shadow, const struct shadow_options *wanted)
{
	const json_int_t max_age_ms = field_int(shadow, "max_age_ms");

	if (!wanted || !shadow)
		return false;
	if (max_age_ms && field_int(shadow, "wanted_interval_ms") != wanted->interval_ms)
		return true;
	return max_age_ms != MAX(wanted->max_age_ms, 0) && !wanted->may_have_default;
}

static enum progress read_progress(const char *name, const struct shadow_options *wanted, char *problem,
				   size_t size)
{
	enum progress progress = NOT_RUNNING;
	json_auto_t *answer = nullptr;
	json_t *row;
	size_t i;

	netdclient_call("apps", nullptr, nullptr, nullptr, &answer);
	json_array_foreach(json_object_get(answer, "result"), i, row)
	{
		json_t *shadow = json_object_get(row, "shadow");

		if (!belongs_to(field_text(row, "app"), name) || field_equals(row, "state", "waiting"))
			continue;
		if (is_outdated(shadow, wanted))
			return FILLING;
		if (field_string(shadow, "problem")) {
			field_copy(shadow, "problem", problem, size);
			return BLOCKED;
		}
		if (progress != FILLING)
			progress = field_equals(shadow, "state", "usable") ? USABLE : FILLING;
	}
	return progress;
}

bool shadow_wait_for_first_check(const char *name, const struct shadow_options *wanted)
{
	const int64_t began_ms = monotonic_ms();
	int64_t unblocked_ms = began_ms;
	enum progress progress;
	char problem[512];

	while ((progress = read_progress(name, wanted, problem, sizeof(problem))) != USABLE) {
		const int64_t now_ms = monotonic_ms();

		if (progress != BLOCKED)
			unblocked_ms = now_ms;
		if (now_ms >= unblocked_ms + LASTING_MS ||
		    now_ms >= began_ms + (progress == NOT_RUNNING ? START_MS : WAIT_MS))
			break;
		poll(nullptr, 0, POLL_MS);
	}
	_free_ char *shown = progress == BLOCKED ? escape_text(problem, "") : nullptr;

	if (shown)
		fprintf(stderr, "warning: the shadow of %s has a problem: %s\n", name, shown);
	else if (progress == FILLING)
		fprintf(stderr,
			"note: the shadow of %s is not complete yet; `netctl status` shows its state\n",
			name);
	return progress != BLOCKED;
}
