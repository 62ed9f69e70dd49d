// SPDX-License-Identifier: GPL-2.0
/* Runs `ssi-run --service`, and remembers how the start and the application ended until that is recorded. */
#include <stdio.h>
#include <string.h>

#include "services.h"
#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/apps/commands/app_log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/tables/stamp_age.h"

#define SIDE_BY_SIDE 32	   /* starts that have not claimed their names yet; each is a client of netd */
#define LISTEN_MS    10000 /* a backend that opens no port counts as ready after this time */
#define POLL_MS	     100
#define OUTPUT_LINES 10
#define RUN_TAKEN    124
#define CANCEL_MS    10000 /* how long the supervisor of a cancelled start may keep the name */
#define RUN_FAILED   125

struct launch {
	struct launch *next;
	char app[APP_NAME_MAX];
	struct child *launcher;		       /* NULL unless ssi-run is running */
	struct service_instance_exit_info end; /* END_NONE until the start fails or the application exits */
	bool has_run;			       /* the log is that of this start */
	bool was_shut_down;		       /* the shutdown of the machine has ended the application */
};

static struct launch *launches;
static int64_t cancelled_ms; /* monotonic_ms() of the last cancelled start */

static struct launch **link_of(const char *app)
{
	struct launch **p = &launches;

	while (*p && strcmp((*p)->app, app))
		p = &(*p)->next;
	return p;
}

static struct launch *find_or_add(const char *app)
{
	struct launch **p = link_of(app);

	if (!*p) {
		*p = must(calloc(1, sizeof(**p)));
		snprintf((*p)->app, sizeof((*p)->app), "%s", app);
	}
	return *p;
}

enum launch_state instance_launch_get_state(const char *app)
{
	const struct launch *l = *link_of(app);

	return !l ? LAUNCH_NONE : l->launcher ? LAUNCH_RUNS : LAUNCH_OVER;
}

void instance_launch_reset_if_finished(const char *app)
{
	struct launch **p = link_of(app), *l = *p;

	if (!l || l->launcher)
		return;
	*p = l->next;
	free(l);
}

void instance_launch_reset_unless_app_ran(const char *app)
{
	const struct launch *l = *link_of(app);

	if (l && !l->has_run)
		instance_launch_reset_if_finished(app);
}

/* ---- the start ---- */

/* Copies text as valid UTF-8, because it becomes part of JSON replies. */
static void copy_text(char *to, size_t size, const char *text)
{
	json_t *clean = jsonline_string(text, size - 1);

	snprintf(to, size, "%s", json_string_value(clean) ?: "");
	json_decref(clean);
}

static void on_launched(void *arg, const struct spawn_result *result)
{
	struct launch *l = arg;

	l->launcher = nullptr;
	if (result->status == RUN_TAKEN && !l->has_run && monotonic_ms() - cancelled_ms < CANCEL_MS) {
		instance_launch_reset_if_finished(
			l->app); /* the start is repeated, and does not count as a failure */
		services_schedule_reconcile(POLL_MS);
		return;
	}
	/* If a step of the start has failed, the message says more than the application's exit. */
	if (result->failure && (l->end.kind == END_NONE || result->status == RUN_FAILED)) {
		l->end.kind = END_START;
		l->end.code = (uint8_t)(result->status < 0 ? RUN_FAILED : result->status);
		copy_text(l->end.why, sizeof(l->end.why), service_failure(result->output));
	}
	services_schedule_reconcile(0);
}

static bool is_crowded(struct netd *n)
{
	unsigned int count = 0;

	for (const struct launch *l = launches; l; l = l->next)
		count += l->launcher && !tables_read_app_record(&n->sets, l->app, nullptr, nullptr);
	return count >= SIDE_BY_SIDE;
}

void instance_launch_begin(struct netd *n, const char *app, const struct kddm_object *service)
{
	struct launch *l = is_crowded(n) ? nullptr : find_or_add(app);
	_free_ char *definition = l ? service_state_build_launch_input(n, service, app) : nullptr;
	const struct spawn_options run = {.argv = (char *[]){"ssi-run", SERVICE_START_OPTION, (char *)app,
							     nullptr},
					  .input = definition,
					  .output = SPAWN_CAPTURE,
					  .done = on_launched,
					  .arg = l};
	int err = l ? spawn_child_process(n->loop, &run, &l->launcher) : 0;

	if (!err)
		return;
	l->end = (struct service_instance_exit_info){.kind = END_START, .code = RUN_FAILED};
	snprintf(l->end.why, sizeof(l->end.why), "cannot run ssi-run: %s", strerror(-err));
	services_schedule_reconcile(0);
}

void instance_launch_cancel(const char *app)
{
	spawn_terminate_and_forget_child(&(*link_of(app))->launcher);
	cancelled_ms = monotonic_ms();
	services_schedule_reconcile(0);
}

/* ---- readiness ---- */

static bool has_port(struct netd *n, const char *app)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_record *v = obj->value;

		if (v->share && !strcmp(v->app, app))
			return true;
	}
	return false;
}

bool instance_launch_app_is_ready(struct netd *n, const char *app, const struct app_record *v)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);

	if (!k || v->state == APP_STARTING || field_true(supervisor_get_status_json(k), "starting"))
		return false;
	if (json_object_get(supervisor_get_status_json(k), "health") &&
	    (v->flags & (APP_CHECKED | APP_FAILING)) != APP_CHECKED)
		return false;
	if (!v->share || has_port(n, app) || stamp_age_ms(v->since_ms) >= LISTEN_MS)
		return true;
	services_schedule_reconcile(POLL_MS);
	return false;
}

/* ---- the end ---- */

void services_on_app_exited(struct supervisor *k, json_t *event)
{
	const struct supervisor_status *status = supervisor_get_status(k);
	json_t *hello = supervisor_get_status_json(k);
	struct launch *l = field_contains(hello, "flags", "service") ? find_or_add(supervisor_get_app_name(k))
								     : nullptr;
	json_int_t sig = field_int(event, "signal");

	if (!l)
		return;
	undeclared_note_exit(l->app, json_object_get(event, "written"));
	l->has_run = true;
	l->was_shut_down = field_true(event, "shutdown");
	l->end.time_ms = (uint64_t)realtime_ms();
	if (field_true(event, "stop_timeout"))
		strcpy(l->end.why, "it had not exited within its stop timeout");
	l->end.kind = field_true(event, "oom") ? END_OOM : sig ? END_SIGNAL : END_STATUS;
	l->end.code = (uint8_t)(sig ?: field_int(event, "status"));
	if (l->end.kind == END_STATUS && l->end.code == RUN_FAILED && status->health == SUPERVISOR_FAILS) {
		l->end.kind = END_UNHEALTHY;
		copy_text(l->end.why, sizeof(l->end.why), status->health_why);
	}
}

bool instance_was_ended_by_shutdown(const char *app)
{
	const struct launch *l = *link_of(app);

	return l && l->was_shut_down;
}

bool instance_was_killed_on_stop_timeout(const struct service_instance_record *v)
{
	const struct launch *l = *link_of(v->app);

	return l && l->end.kind == END_SIGNAL && *l->end.why && l->end.time_ms != v->last.time_ms;
}

/* Keeps as many of the last lines as fit. */
static void copy_output(const char *app, char *to, size_t size)
{
	json_t *lines = app_log_tail(app, OUTPUT_LINES);
	size_t first = json_array_size(lines), len = 0;

	while (first && (len += json_string_length(json_array_get(lines, first - 1)) + 1) < size)
		first--;
	if (first && first == json_array_size(lines))
		first--;
	for (len = 0; first < json_array_size(lines); first++) {
		if (len)
			to[len++] = '\n';
		copy_text(to + len, size - len, json_string_value(json_array_get(lines, first)));
		len += strlen(to + len);
	}
	json_decref(lines);
}

void instance_launch_get_exit_info(const char *app, struct service_instance_exit_info *last)
{
	const struct launch *l = *link_of(app);

	last->kind = END_UNKNOWN;
	if (l && l->end.kind != END_NONE) {
		last->time_ms = l->end.time_ms ?: last->time_ms;
		last->kind = l->end.kind;
		last->code = l->end.code;
		strcpy(last->why, l->end.why);
	}
	if (last->kind != END_START || l->has_run)
		copy_output(app, last->output, sizeof(last->output));
}

void instance_launch_terminate_all_launchers(void)
{
	while (launches) {
		spawn_terminate_and_forget_child(&launches->launcher);
		instance_launch_reset_if_finished(launches->app);
	}
}
