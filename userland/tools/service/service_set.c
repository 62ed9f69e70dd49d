// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_set.h"

#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/service/service_request.h"
#include "userland/tools/service/service_text.h"

#define SEE_HELP "see `netctl service set --help`"
#define SEE_SHOW "see `netctl service show`"

/* `name` may be followed by "=VALUE". */
static bool is_option(const char *word, const char *name)
{
	const size_t len = strcspn(name, "=");

	return !strncmp(word, "--", 2) && strcspn(word + 2, "=") == len && !strncmp(word + 2, name, len);
}

/* Removes each use of the option with its value. Returns false if there is none. */
static bool remove_option(json_t *words, const char *name)
{
	const size_t before = json_array_size(words);
	bool removes = false;

	for (size_t i = 0; i < json_array_size(words);) {
		const char *word = json_string_value(json_array_get(words, i));

		removes = strncmp(word, "--", 2) ? removes : is_option(word, name);
		if (removes)
			json_array_remove(words, i);
		else
			i++;
	}
	return json_array_size(words) < before;
}

/* Returns the words of the definition without the environment and the command. */
static json_t *stored_options(json_t *definition)
{
	json_t *copy = json_copy(definition), *words;
	json_auto_t *row = json_pack("{so si}", "definition", copy, "wanted", 1);

	json_object_del(copy, "env");
	json_object_del(copy, "command");
	words = service_words(row);
	for (int i = 0; i < 3; i++) /* service add NAME */
		json_array_remove(words, 0);
	return words;
}

/* netd ends the overrides of these options. `name` may be followed by "=VALUE". */
static void note_given(json_t *args, const char *name)
{
	_free_ char *key = must(strndup(name, strcspn(name, "=")));

	json_object_set(json_object_get(args, "given"), key, json_true());
}

static int unset(json_t *words, json_t *args, const char *option, const char *name)
{
	if (!name || strchr(name, '='))
		return print_error(EXIT_USAGE, SEE_HELP,
				   "--unset and --unset-env need a name without a value");
	if (is_option(option, "unset-env"))
		return json_object_del(json_object_get(args, "base_env"), name)
			       ? print_error(EXIT_FAILED, SEE_SHOW, "the service has no variable %s", name)
			       : EXIT_OK;
	name += strspn(name, "-");
	note_given(args, name);
	return remove_option(words, name)
		       ? EXIT_OK
		       : print_error(EXIT_FAILED, SEE_SHOW, "the service has no option --%s", name);
}

static int merge_words(struct netctl *c, json_t *args, json_t *words, json_t *command)
{
	json_auto_t *given = json_array();
	int i, r = EXIT_OK;

	for (i = 0; r == EXIT_OK && i < c->n_rest && strcmp(c->rest[i], "--"); i++) {
		const char *word = c->rest[i], *value = strchr(word, '=');

		if (is_option(word, "unset") || is_option(word, "unset-env")) {
			r = unset(words, args, word, value ? value + 1 : c->rest[++i]);
		} else if (!strcmp(word, "--dry-run")) {
			json_object_set(args, "dry_run", json_true());
		} else {
			if (!strncmp(word, "--", 2)) {
				remove_option(words, word + 2);
				note_given(args, word + 2);
			}
			json_array_append_new(given, json_string_nocheck(word));
		}
	}
	json_array_extend(words, given);
	json_array_append_new(words, json_string("--"));
	if (i == c->n_rest)
		json_array_extend(words, command);
	while (++i < c->n_rest)
		json_array_append_new(words, json_string_nocheck(c->rest[i]));
	return r;
}

int service_set_parse(struct netctl *c, json_t *args, json_t *row)
{
	json_t *definition = json_object_get(row, "definition");
	json_auto_t *words = stored_options(definition);
	struct netctl add = *c;
	_free_ const char **list = NULL;
	int r;

	json_object_set_new(args, "base_env", json_copy(json_object_get(definition, "env")));
	json_object_set_new(args, "given", json_object());
	r = merge_words(c, args, words, json_object_get(definition, "command"));
	list = must(calloc(json_array_size(words) + 1, sizeof(*list)));
	for (size_t i = 0; i < json_array_size(words); i++)
		list[i] = json_string_value(json_array_get(words, i));
	add.command = &cmd_service_add;
	add.rest = list;
	add.n_rest = (int)json_array_size(words);
	return r ?: service_request_parse(&add, args);
}
