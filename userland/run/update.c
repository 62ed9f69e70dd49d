// SPDX-License-Identifier: GPL-2.0
#include "userland/run/update.h"

#include <string.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/options/option_table.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/app/ops.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/node_setup.h"
#include "userland/run/app/written/written.h"
#include "userland/run/shadow/rounds.h"
#include "userland/run/system/cgroup.h"

static json_t *select_settings(json_t *settings, bool live)
{
	json_t *selected = json_object(), *value;
	const char *name;

	json_object_foreach(settings, name, value)
	{
		const struct run_option *option = option_find(name);

		if ((option && option->live) == live)
			json_object_set(selected, name, value);
	}
	return selected;
}

json_t *update_describe(const struct run_opts *o)
{
	json_t *data = json_array();

	for (int i = 0; i < o->n_data && !*o->image_options.reference; i++)
		json_array_append_new(data, json_string(o->data[i]));
	return json_pack("{sI so so so sb}", "generation", o->generation, "data", data, "settings",
			 select_settings(o->settings, true), "health", health_to_json(&o->health),
			 "image_check", o->image_options.health && !o->health.what);
}

/* As at a start, the options take precedence over the image's HEALTHCHECK. */
static json_t *wanted_check(json_t *options)
{
	json_t *of_image = field_true(options, "image_check") ? json_object_get(run.opts.image, "health")
							      : nullptr;
	json_t *check = json_copy(of_image) ?: json_object(), *value;
	const char *key;

	json_object_foreach(json_object_get(options, "health"), key, value)
	{
		if (json_is_string(value) || json_integer_value(value))
			json_object_set(check, key, value);
	}
	return check;
}

enum check_change { NOT_STRICTER, FAILS_SOONER, MAY_NOT_PASS };

static enum check_change compare_check(json_t *check)
{
	const struct health_spec *old = &run.opts.health;
	enum check_change change = NOT_STRICTER;
	struct health_spec new;

	health_from_json(&new, check);
	if (new.what && (strcmp(new.what, old->what ?: "") || new.timeout_ms < old->timeout_ms))
		change = MAY_NOT_PASS;
	else if (new.what && (new.failures < old->failures || new.interval_ms < old->interval_ms))
		change = FAILS_SOONER;
	free(new.what);
	return change;
}

/* An application that is still starting cannot pass a check yet. Its start timeout applies instead. */
static bool needs_trial(json_t *check)
{
	return compare_check(check) == MAY_NOT_PASS && !lifecycle_is_starting() &&
	       (!run.opts.health.what || run.opts.health.served);
}

/* Returns false after answering the request. */
static bool passes_trial(struct supervisor_request rq, json_t *check)
{
	const char *why = "the application is frozen";
	const enum check_trial result = run.state == RUN_RUNNING ? health_try(check, &why) : CHECK_FAILED;

	if (result == CHECK_FAILED)
		supervisor_error(rq, "correct the check", "the new health check has not passed: %s", why);
	else if (result == CHECK_PENDING)
		supervisor_ok(rq, nullptr);
	return result == CHECK_PASSED;
}

/* Returns the new list of --data directories, or NULL if it has no further one. */
static json_t *adopted_data(json_t *options)
{
	json_t *data = json_object_get(options, "data");

	return json_array_size(data) > (size_t)run.opts.n_data ? data : nullptr;
}

/* Returns false after answering the request. netd has checked the directories that the cluster has recorded. */
static bool may_adopt(struct supervisor_request rq, json_t *data)
{
	char other[NAME_MAX + 1];
	const char *dir;

	for (size_t i = 0; (dir = json_string_value(json_array_get(data, i))); i++) {
		if (data_place_unsettled(dir))
			supervisor_error(rq, DATA_UNSETTLED_REMEDY, "--data %s: " DATA_UNSETTLED_REASON, dir);
		else if (data_dirs_taken(dir, run.opts.name, other))
			supervisor_error(rq, "give each application its own directory",
					 "--data %s: overlaps a data directory of application %s", dir,
					 other);
		else
			continue;
		return false;
	}
	return true;
}

/* The shadow's node then gives up its copy, which lacks the directories. Others may still point to the old list. */
static void adopt(json_t *data)
{
	rounds_stop();
	run.opts.data = nullptr;
	run.opts.n_data = 0;
	for (size_t i = 0; i < json_array_size(data); i++)
		opts_append_data(&run.opts, must(strdup(json_string_value(json_array_get(data, i)))));
	supervisor_note_data(run.opts.data);
	node_mark_packaged_data();
}

static void apply(struct supervisor_request rq, json_t *options, json_t *settings, json_t *check)
{
	const int err = limits_change(settings), stop_ms = lifecycle_stop_ms(),
		  start_ms = lifecycle_start_ms();
	json_t *data = adopted_data(options);
	json_auto_t *updated = nullptr;

	if (err) {
		supervisor_error(rq, "enable the cgroup2 controller", "cannot set the new limits: %s",
				 strerror(-err));
		return;
	}
	json_decref(run.opts.settings);
	run.opts.settings = json_incref(settings);
	if (lifecycle_stop_ms() != stop_ms && cgroup_set_stop_timeout(run.opts.name, lifecycle_stop_ms()) < 0)
		run_say("warning: cannot give systemd the new stop timeout; a shutdown of this node uses the "
			"old one");
	if (lifecycle_start_ms() != start_ms)
		lifecycle_rearm_start_timer();
	run.opts.generation = field_int(options, "generation");
	health_replace(check, needs_trial(check));
	if (data)
		adopt(data);
	written_reconsider();
	updated = json_pack("{sI sO so* sO*}", "generation", run.opts.generation, "settings", settings,
			    "health", health_json(), "data", data);
	supervisor_ok(rq, ENCODE(update_reply, .updated = updated));
}

/* The supervisor of a shadow adopts the options from the hello of the primary's supervisor. */
static void follow_primary(struct supervisor_request rq, json_t *hello)
{
	json_auto_t *updated = nullptr;

	limits_change(json_object_get(hello, "settings"));
	json_decref(run.opts.settings);
	run.opts.settings = json_incref(json_object_get(hello, "settings"));
	cgroup_set_stop_timeout(run.opts.name, lifecycle_stop_ms());
	free(run.opts.health.what);
	health_from_json(&run.opts.health, json_object_get(hello, "health"));
	run.opts.generation = field_int(hello, "generation");
	updated = json_pack("{sI sO* so*}", "generation", run.opts.generation, "settings", run.opts.settings,
			    "health", health_json());
	supervisor_ok(rq, ENCODE(update_reply, .updated = updated));
}

static bool is_busy(void)
{
	return !run_is_live() || run.migration->is_busy() || run.migration->has_images() ||
	       limits_are_throttled() || health_has_ended();
}

void op_update(struct supervisor_request rq, const struct update_request *args, int fd)
{
	json_auto_t *settings = select_settings(run.opts.settings, false),
		    *check = wanted_check(args->options);
	const bool starts_to_kill = settings_withhold(run.opts.settings) &&
				    !settings_withhold(json_object_get(args->options, "settings"));
	const bool is_stricter = starts_to_kill || compare_check(check) != NOT_STRICTER;

	json_object_update_new(settings, select_settings(json_object_get(args->options, "settings"), true));
	if (run.state == RUN_WAITING && json_object_get(args->options, "name"))
		follow_primary(rq, args->options);
	else if (is_busy())
		supervisor_ok(rq, nullptr);
	else if (limits_would_kill(settings))
		supervisor_error(rq, "choose a higher limit, or restart the service",
				 "the application uses more memory than the new --memory-max");
	else if (!args->has_turn && (is_stricter || limits_would_tighten(settings)))
		supervisor_ok(rq, ENCODE(update_reply, .needs_turn = true));
	else if (may_adopt(rq, adopted_data(args->options)) &&
		 (!needs_trial(check) || passes_trial(rq, check)))
		apply(rq, args->options, settings, check);
}
