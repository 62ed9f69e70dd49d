// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_set.h"

#include <string.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/service/service_request.h"
#include "userland/tools/service/service_text.h"

#define SEE_HELP "see `netctl service set --help`"
#define SEE_SHOW "see `netctl service show`"

/* Returns the words of the definition without the environment and the command. */
static json_t *stored_options(json_t *definition)
{
	json_t *copy = json_deep_copy(definition), *words;
	json_auto_t *row = json_pack("{so si}", "definition", copy, "wanted", 1);

	definition_convert(copy); /* COMPAT(0.6): its netd returns abbreviations */
	json_object_del(copy, "env");
	json_object_del(copy, "command");
	words = service_words(row);
	for (int i = 0; i < 3; i++) /* service add NAME */
		json_array_remove(words, 0);
	return words;
}

/* netd ends what single backends have instead of these options. */
static void note_given(json_t *args, const char *name)
{
	json_object_set(json_object_get(args, "given"), name, json_true());
}

static int unset(json_t *stored, json_t *args, const struct option_use *use)
{
	const char *name = use->value;

	if (!name || strchr(name, '='))
		return print_error(EXIT_USAGE, SEE_HELP,
				   "--unset and --unset-env need a name without a value");
	if (!strcmp(use->name, "unset-env"))
		return json_object_del(json_object_get(args, "base_env"), name)
			       ? print_error(EXIT_FAILED, SEE_SHOW, "the service has no variable %s", name)
			       : EXIT_OK;
	name += strspn(name, "-");
	note_given(args, name);
	return *name && option_remove(stored, name)
		       ? EXIT_OK
		       : print_error(EXIT_FAILED, SEE_SHOW, "the service has no option --%s", name);
}

/* Compares two values of the form DIR[:PLACE]. */
static bool data_collides(const char *a, const char *b)
{
	_free_ char *dir_a = must(strndup(a, strcspn(a, ":"))), *dir_b = must(strndup(b, strcspn(b, ":")));

	return data_dirs_overlap(dir_a, dir_b) ||
	       !strcmp(strchr(a, ':') ? strchr(a, ':') + 1 : a, strchr(b, ':') ? strchr(b, ':') + 1 : b);
}

/* Both --data and --no-data replace the directories of a unit, so those become options. `value` may be NULL. */
static void keep_other_data(json_t *stored, const char *value)
{
	json_t *words = json_object_get(stored, "options");
	json_auto_t *present =
		options_by_name(option_value(stored, "data") ? stored : json_object_get(stored, "unit"));
	json_t *dir;
	size_t i;

	json_object_del(stored, "unit");
	option_remove(stored, "data");
	json_array_foreach(json_object_get(present, "data"), i, dir)
	{
		if (value && data_collides(json_string_value(dir), value))
			continue;
		json_array_append_new(words, json_string("--data"));
		json_array_append(words, dir);
	}
}

/* A given option replaces each stored use. Variables and data directories are added to the stored ones. */
static void replace(json_t *stored, json_t *args, const struct option_use *use)
{
	if (!strcmp(use->name, "data") || !strcmp(use->name, "no-data"))
		keep_other_data(stored, use->value);
	if (strcmp(use->name, "env") && strcmp(use->name, "env-file") && strcmp(use->name, "data"))
		option_remove(stored, use->name);
	note_given(args, use->name);
}

static int merge_words(struct netctl *c, json_t *args, json_t *words, json_t *definition)
{
	json_auto_t *given = json_array(), *stored = json_pack("{sO sO*}", "options", words, "unit",
							       json_object_get(definition, "unit"));
	int i = 0, r = EXIT_OK;

	while (r == EXIT_OK && i < c->n_rest && strcmp(c->rest[i], "--")) {
		const struct option_use use = service_read_option(c, i);

		if (!strcmp(use.name, "unset") || !strcmp(use.name, "unset-env")) {
			r = unset(stored, args, &use);
		} else if (!strcmp(c->rest[i], "--dry-run")) {
			json_object_set(args, "dry_run", json_true());
		} else {
			if (*use.name)
				replace(stored, args, &use);
			for (int k = 0; k < use.n_words; k++)
				json_array_append_new(given, json_string_nocheck(c->rest[i + k]));
		}
		i += use.n_words;
	}
	json_array_extend(words, given);
	json_array_append_new(words, json_string("--"));
	if (i == c->n_rest)
		json_array_extend(words, json_object_get(definition, "command"));
	while (++i < c->n_rest)
		json_array_append_new(words, json_string_nocheck(c->rest[i]));
	return r;
}

int service_set_parse(struct netctl *c, json_t *args, json_t *row)
{
	json_t *definition = json_object_get(row, "definition");
	json_auto_t *words = stored_options(definition);
	struct netctl add = *c;
	_free_ const char **list = nullptr;
	int r;

	json_object_set_new(args, "base_env", json_copy(json_object_get(definition, "env")));
	json_object_set_new(args, "given", json_object());
	r = merge_words(c, args, words, definition);
	list = must(calloc(json_array_size(words) + 1, sizeof(*list)));
	for (size_t i = 0; i < json_array_size(words); i++)
		list[i] = json_string_value(json_array_get(words, i));
	add.command = &cmd_service_add;
	add.rest = list;
	add.n_rest = (int)json_array_size(words);
	return r ?: service_request_parse(&add, args);
}
