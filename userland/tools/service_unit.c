// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service_unit.h"

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/print.h"
#include "userland/lib/util/safe_path.h"

#define DIFFERENCES_SHOWN 10

static json_t *local; /* {"node","description"} from the last service_unit_read(); see lib/proto/unit.h */

/* Sends the request also while `netctl -f` only checks its commands. */
static int query(const struct netctl *c, const char *cmd, json_t *args, json_t **result)
{
	struct netctl reader = *c;

	reader.take_args = NULL;
	return netctl_request(&reader, cmd, args, NULL, result);
}

static bool is_option(json_t *word, const char *option)
{
	const char *text = json_string_value(word) ?: "";

	return strcspn(text, "=") == strlen(option) && !strncmp(text, option, strlen(option));
}

static bool has_option(json_t *options, const char *option)
{
	for (size_t i = 0; i < json_array_size(options); i++)
		if (is_option(json_array_get(options, i), option))
			return true;
	return false;
}

static void remove_data_options(json_t *options)
{
	for (size_t i = json_array_size(options); i-- > 0;) {
		if (is_option(json_array_get(options, i), "--data")) {
			json_array_remove(options, i);
			json_array_remove(options, i);
		}
	}
}

int service_unit_read(struct netctl *c, const char *unit, json_t *definition)
{
	json_auto_t *result = NULL;
	json_t *description;
	int r = query(c, "unit-describe", json_pack("{ss}", "unit", unit), &result);

	if (r != EXIT_OK)
		return r;
	json_decref(local);
	local = json_incref(json_array_get(result, 0));
	description = json_object_get(local, "description");
	if (!json_object_get(description, "unit"))
		return print_error(EXIT_FAILED, field_text(description, "remedy"), "--unit %s: %s", unit,
				   field_text(description, "error"));
	json_object_set(definition, "unit", json_object_get(description, "unit"));
	if (has_option(json_object_get(definition, "options"), "--data"))
		remove_data_options(json_object_get(json_object_get(description, "unit"), "options"));
	return EXIT_OK;
}

/* ---- comparing the nodes ---- */

struct differences {
	FILE *text;
	int count;
};

static void add_difference(struct differences *d, const char *node, const char *what, const char *there,
			   const char *here)
{
	if (d->count++ >= DIFFERENCES_SHOWN)
		return;
	fprintf(d->text, "%s%s: %s ", d->count > 1 ? "; " : "", node, what);
	if (!there || !here)
		fputs(there ? "exists only there" : "is missing", d->text);
	else if (!strncmp(here, "SHA-", strlen("SHA-")))
		fputs("differs", d->text);
	else
		fprintf(d->text, "has %s instead of %s", there, here);
}

static void compare(struct differences *d, const char *node, json_t *description)
{
	json_t *ours = json_object_get(json_object_get(local, "description"), "facts");
	json_t *theirs = json_object_get(description, "facts"), *value;
	const char *what;

	if (!theirs) {
		fprintf(d->text, "%s%s: %s", d->count++ ? "; " : "", node, field_text(description, "error"));
		return;
	}
	json_object_foreach(ours, what, value)
	{
		if (!json_equal(value, json_object_get(theirs, what)))
			add_difference(d, node, what, field_string(theirs, what), json_string_value(value));
	}
	json_object_foreach(theirs, what, value)
	{
		if (!json_object_get(ours, what))
			add_difference(d, node, what, json_string_value(value), NULL);
	}
}

static bool is_eligible(const char *node, const char *nodes)
{
	size_t len = strlen(node);

	for (const char *at = nodes; at; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL)
		if (!strncmp(at, node, len) && (!at[len] || at[len] == ','))
			return true;
	return !*nodes;
}

static int check_nodes(struct netctl *c, const char *unit, const char *nodes)
{
	json_auto_t *result = NULL;
	struct differences d = {0};
	_free_ char *text = NULL;
	json_t *answer;
	size_t i, size;
	int r = query(c, "unit-describe", json_pack("{ss sb}", "unit", unit, "all", true), &result);

	d.text = must(open_memstream(&text, &size));
	json_array_foreach(result, i, answer)
	{
		if (is_eligible(field_text(answer, "node"), nodes))
			compare(&d, field_text(answer, "node"), json_object_get(answer, "description"));
	}
	if (d.count > DIFFERENCES_SHOWN)
		fprintf(d.text, "; and %d more", d.count - DIFFERENCES_SHOWN);
	fclose(d.text);
	if (!d.count)
		return r;
	return print_error(
		EXIT_FAILED,
		"make the nodes equal, for example with `netctl push`, or exclude some with --nodes",
		"--unit %s: not all nodes match %s: %s", unit, field_text(local, "node"), text);
}

/* ---- accepting the unit ---- */

/* systemd creates a state directory only when it first starts the unit. */
static int make_state_directories(json_t *options)
{
	json_t *state = json_object_get(json_object_get(local, "description"), "state");

	for (size_t i = 0; state && i < json_array_size(options); i++) {
		const char *dir = json_string_value(json_array_get(options, i + 1));
		int err = is_option(json_array_get(options, i), "--data")
				  ? safe_path_make_owned(dir, (mode_t)field_int(state, "mode"),
							 (uid_t)field_int(state, "uid"),
							 (gid_t)field_int(state, "gid"))
				  : 0;

		if (err < 0)
			return print_error(EXIT_FAILED, "create the directory", "%s: %s", dir,
					   strerror(-err));
	}
	return EXIT_OK;
}

static void print_notes(struct netctl *c, json_t *definition, const char *unit, const char *nodes)
{
	json_auto_t *members = NULL;
	json_t *item;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(local, "description"), "notes"), i, item)
		fprintf(stderr, "note: %s: %s\n", unit, json_string_value(item));
	if (!json_array_size(json_object_get(definition, "data")) && !field_string(definition, "volume"))
		fprintf(stderr,
			"note: %s: it has no state directory; if the program stores data, add --data DIR\n",
			unit);
	query(c, "nodes", NULL, &members);
	json_array_foreach(members, i, item)
	{
		if (!field_equals(item, "state", "up") && is_eligible(field_text(item, "node"), nodes))
			fprintf(stderr, "note: %s: %s is not up and was not checked\n", unit,
				field_text(item, "node"));
	}
}

int service_unit_take(struct netctl *c, json_t *definition, const char *nodes, bool is_new)
{
	json_t *translation = json_object_get(definition, "unit");
	const char *unit = field_text(translation, "name");
	int r = check_nodes(c, unit, nodes);

	if (r != EXIT_OK || c->take_args)
		return r;
	print_notes(c, definition, unit, nodes);
	return is_new && !json_object_get(definition, "node")
		       ? make_state_directories(json_object_get(translation, "options"))
		       : EXIT_OK;
}
