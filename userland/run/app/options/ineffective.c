// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/ineffective.h"

#include <string.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"

/* Each function gets `given`, an object with the list of values of each option that the user has written. */

static void warn_if_given(json_t *given, const char *option, const char *why)
{
	if (json_object_get(given, option))
		log_warn("warning: --%s has no effect %s", option, why);
}

static void check_balancing(const struct run_opts *o, json_t *given)
{
	if (o->share && field_equals(o->settings, "listen", "localhost"))
		log_warn("warning: --share does not balance localhost, whose clients ignore weights and "
			 "health checks; "
			 "use --listen VIP with a VIP on a private network, and connect to that VIP");
	if (!o->share)
		warn_if_given(given, "affinity", "without --share; add or omit both");
}

static void check_health(const struct run_opts *o, json_t *given)
{
	each_run_option(option)
		if (!o->health.what && !o->image_options.health &&
		    !strncmp(option->name, "health-", strlen("health-")))
			warn_if_given(given, option->name, "without a health check; add --health");
	if (!*o->image_options.reference || o->image_options.health)
		warn_if_given(given, "no-healthcheck",
			      "without --image, or with --health-from-image; omit it");
}

static void check_limits(const struct run_opts *o, json_t *given)
{
	const json_int_t max = field_int(o->settings, "memory-max");

	if (max > 0 && field_int(o->settings, "memory-high") >= max)
		warn_if_given(given, "memory-high", "unless it is below --memory-max; lower it");
}

/* These options look as if their values would add up. */
static bool check_repetitions(json_t *given)
{
	static const char *const options[] = {"health", "nodes", "apart"};

	for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
		if (json_array_size(json_object_get(given, options[i])) < 2)
			continue;
		log_err("only the last --%s would have an effect; give the option once", options[i]);
		return false;
	}
	return true;
}

static json_t *command_line_options(const struct run_opts *o)
{
	json_auto_t *layer = json_pack("{s[]}", "options");

	for (int i = 0; i < o->n_options; i++)
		json_array_append_new(json_object_get(layer, "options"), json_string_nocheck(o->options[i]));
	return options_by_name(layer);
}

bool check_ineffective_options(const struct run_opts *o, json_t *definition)
{
	json_auto_t *given = definition ? options_by_name(definition) : command_line_options(o);

	check_balancing(o, given);
	check_health(o, given);
	check_limits(o, given);
	if (json_object_get(definition, "min_healthy_ms") && !o->share)
		log_warn("warning: --min-healthy has no effect without --share, because it delays only the "
			 "next "
			 "instance; omit it");
	return check_repetitions(given);
}
