// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_written.h"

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

bool service_has_same_order(json_t *fresh, json_t *stored)
{
	return fields_match(fresh, stored, "after") && fields_match(fresh, stored, "before") &&
	       (!json_object_get(stored, "requires") || fields_match(fresh, stored, "requires"));
}

/*
 * A translation from before release 0.7 lists PrivateUsers= as omitted, which alone is no reason for a restart. The
 * protections that it has omitted need no option.
 */
static bool has_same_protections(json_t *fresh, json_t *stored)
{
	json_auto_t *sandbox = json_array();
	json_t *key;
	size_t i;

	if (json_object_get(stored, "refused") && !json_object_get(fresh, "refused"))
		return has_same_protections(stored, fresh); /* COMPAT(0.6): its node has read the unit */
	if (json_object_get(stored, "refused"))
		return fields_match(fresh, stored, "sandbox") && fields_match(fresh, stored, "filters") &&
		       fields_match(fresh, stored, "refused");
	json_array_foreach(json_object_get(fresh, "refused"), i, key)
	{
		if (!field_contains(stored, "omitted", json_string_value(key)))
			return false;
	}
	json_array_foreach(json_object_get(fresh, "sandbox"), i, key)
	{
		if (strcmp(json_string_value(key), "PrivateUsers"))
			json_array_append(sandbox, key);
	}
	return json_equal(sandbox, json_object_get(stored, "sandbox")) &&
	       !json_array_size(json_object_get(fresh, "filters"));
}

static bool is_same_unit(json_t *fresh, json_t *stored)
{
	return stored && fields_match(fresh, stored, "name") && fields_match(fresh, stored, "probe") &&
	       fields_match(fresh, stored, "command") && fields_match(fresh, stored, "options") &&
	       has_same_protections(fresh, stored) && service_has_same_order(fresh, stored);
}

void service_keep_translation(json_t *definition, json_t *old)
{
	if (is_same_unit(json_object_get(definition, "unit"), json_object_get(old, "unit")))
		json_object_set(definition, "unit", json_object_get(old, "unit"));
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
		    *difference = nullptr;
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
