// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_written.h"

#include <fnmatch.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/tools/service/service_text.h"

bool fields_match(json_t *a, json_t *b, const char *key)
{
	return json_object_get(a, key) == json_object_get(b, key) ||
	       json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* ---- the unit ---- */

bool service_has_older_form(json_t *definition)
{
	json_t *unit = json_object_get(definition, "unit");

	return unit && !field_true(unit, "probe");
}

/* Release 0.3 ignored WorkingDirectory=~. */
static json_t *comparable_options(json_t *fresh, json_t *stored)
{
	json_auto_t *copy = json_deep_copy(fresh);

	if (!option_value(stored, "workdir"))
		option_remove(copy, "workdir");
	return json_incref(json_object_get(copy, "options"));
}

/*
 * systemd adds variables that release 0.3 did not store, and UnsetEnvironment= removes some that it did. A trial has
 * no variables for the unit's directories, which are compared as options.
 */
static bool has_same_environment(json_t *fresh, json_t *stored)
{
	json_t *now = json_object_get(fresh, "env"), *before = json_object_get(stored, "env"),
	       *assigned = json_object_get(fresh, "assigned"), *value;
	const char *name;

	json_object_foreach(now, name, value)
	{
		if (json_object_get(before, name) ? !fields_match(now, before, name)
						  : field_true(assigned, name))
			return false;
	}
	json_object_foreach(before, name, value)
	{
		if (!json_object_get(now, name) && !field_true(assigned, name) &&
		    fnmatch("@(RUNTIME|STATE|CACHE|LOGS|CONFIGURATION)_DIRECTORY", name, FNM_EXTMATCH))
			return false;
	}
	return true;
}

bool service_has_same_order(json_t *fresh, json_t *stored)
{
	return fields_match(fresh, stored, "after") && fields_match(fresh, stored, "before") &&
	       (!json_object_get(stored, "requires") || !json_object_get(fresh, "requires") ||
		fields_match(fresh, stored, "requires"));
}

static bool is_same_unit(json_t *fresh, json_t *stored)
{
	json_auto_t *options = NULL;

	if (!stored || !fields_match(fresh, stored, "name"))
		return false;
	/* A netd of release 0.4 chooses the form itself, and two forms cannot be compared. */
	if (!fields_match(fresh, stored, "probe"))
		return true;
	if (!fields_match(fresh, stored, "command"))
		return false;
	if (field_true(stored, "probe"))
		return fields_match(fresh, stored, "options") && fields_match(fresh, stored, "sandbox") &&
		       service_has_same_order(fresh, stored);
	options = comparable_options(fresh, stored);
	return json_equal(options, json_object_get(stored, "options")) && has_same_environment(fresh, stored);
}

bool service_keep_translation(json_t *definition, json_t *old)
{
	return is_same_unit(json_object_get(definition, "unit"), json_object_get(old, "unit")) &&
	       json_object_set(definition, "unit", json_object_get(old, "unit")) == 0;
}

/* ---- the definition ---- */

/* Returns a copy without the fields that can change while the instances run. */
static json_t *restarting_fields(json_t *definition)
{
	json_t *copy = json_copy(definition);

	json_object_del(copy, "instances");
	json_object_del(copy, "options");
	service_remove_ordering(copy);
	return copy;
}

bool service_keep_derived(json_t *definition, json_t *old)
{
	json_auto_t *wanted = restarting_fields(definition), *stored = restarting_fields(old),
		    *difference = NULL;
	const char *key;
	json_t *unused;

	if (!old || !fields_match(wanted, stored, "unit") || !fixed_options_match(definition, old))
		return false;
	difference = service_difference(stored, wanted);
	if (json_array_size(difference))
		return false;
	json_object_foreach(wanted, key, unused) json_object_del(definition, key);
	json_object_update(definition, stored);
	return true;
}
