// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/options/option_words.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"

/* ---- words ---- */

struct option_use option_read(const char *word, const char *next)
{
	struct option_use use = {.kind = WORD_UNKNOWN, .n_words = 1};
	const struct run_option *option;

	if (word[0] != '-' || !word[1])
		use.kind = WORD_ARGUMENT;
	else if (!strcmp(word, "--"))
		use.kind = WORD_DASHES;
	if (use.kind != WORD_UNKNOWN || word[1] != '-')
		return use;
	snprintf(use.name, sizeof(use.name), "%.*s", (int)strcspn(word + 2, "="), word + 2);
	use.value = strchr(word, '=') ? strchr(word, '=') + 1 : nullptr;
	option = option_find(use.name);
	if (!option || (use.value && !option->parse))
		return use;
	use.kind = WORD_OPTION;
	use.option = option;
	if (use.value || !option->parse || !strcmp(option->name, "again")) /* its value is optional */
		return use;
	use.value = next;
	if (next)
		use.n_words = 2;
	else
		use.kind = WORD_LACKS_VALUE;
	return use;
}

/* ---- definitions ---- */

static const char *stored_word(const json_t *layer, size_t at)
{
	const json_t *word = json_array_get(json_object_get(layer, "options"), at);

	return word ? json_string_value(word) ?: "" : nullptr;
}

struct option_use option_read_stored(const json_t *layer, size_t at)
{
	const char *word = stored_word(layer, at), *next = stored_word(layer, at + 1);
	struct option_use use = {0};

	if (word)
		use = option_read(word, next);
	if (use.kind == WORD_UNKNOWN && !use.value && next && strncmp(next, "--", 2)) {
		use.value = next;
		use.n_words = 2;
	} else if (use.kind == WORD_ARGUMENT) {
		use.value = word;
	}
	use.at = at;
	return use;
}

const char *option_value(const json_t *layer, const char *name)
{
	const char *value = nullptr;

	each_option_use(use, layer)
		if (use.kind == WORD_OPTION && !strcmp(use.name, name))
			value = use.value ?: "";
	return value;
}

/* Takes over `value`. If it is NULL, only the list is created. */
static void append_value(json_t *options, const char *name, json_t *value)
{
	if (!json_object_get(options, name))
		json_object_set_new(options, name, json_array());
	json_array_append_new(json_object_get(options, name), value);
}

json_t *options_by_name(const json_t *layer)
{
	json_t *options = json_object();

	each_option_use(use, layer)
		append_value(options, use.name, json_string(use.value));
	return options;
}

bool option_remove(json_t *layer, const char *name)
{
	json_t *words = json_object_get(layer, "options");
	const size_t before = json_array_size(words);

	for (size_t at = 0; at < json_array_size(words);) {
		struct option_use use = option_read_stored(layer, at);

		if (strcmp(use.name, name))
			at += (size_t)use.n_words;
		else
			while (use.n_words--)
				json_array_remove(words, at);
	}
	return json_array_size(words) < before;
}

bool options_imply_image_check(const json_t *definition)
{
	return option_value(definition, "image") && !option_value(definition, "no-healthcheck");
}

const struct run_option *options_find_newest(const json_t *definition)
{
	const json_t *const layers[] = {definition, json_object_get(definition, "unit")};
	const struct run_option *newest = nullptr;

	for (size_t i = 0; i < ARRAY_SIZE(layers); i++)
		each_option_use(use, layers[i])
			if (use.option && use.option->since > (newest ? newest->since : 0))
				newest = use.option;
	return newest;
}

/* ---- comparisons ---- */

bool fixed_options_match(const json_t *a, const json_t *b)
{
	json_auto_t *of_a = options_by_name(a), *of_b = options_by_name(b);

	each_run_option(option) {
		if (option->live) {
			json_object_del(of_a, option->name);
			json_object_del(of_b, option->name);
		}
	}
	return json_equal(of_a, of_b);
}

/* The settings and the numbers are compared by their values, and the other options by their text. */
static void add_meaning(json_t *meaning, const struct option_use *use)
{
	const struct run_option *option = use->kind == WORD_OPTION ? use->option : nullptr;
	json_t *value = option && (option->target == TO_SETTINGS || option->preset)
				? option_parse_value(option, use->value)
				: nullptr;

	if (value && !(option->flags & OPTION_REPEATS)) {
		json_object_set_new(meaning, use->name, value);
	} else if (option && (!strcmp(use->name, "data") || !strcmp(use->name, "mount"))) {
		/* The order of these values has no effect, so each becomes a key. */
		json_auto_t *key = json_sprintf("%s=%s", use->name, use->value);

		json_object_set_new(meaning, json_string_value(key), json_true());
	} else {
		append_value(meaning, use->name, value ?: json_string(use->value));
	}
}

static json_t *meaning_of(const json_t *definition)
{
	json_t *meaning = json_object();

	if (options_imply_image_check(definition))
		append_value(meaning, "health-from-image", nullptr);
	each_option_use(use, json_object_get(definition, "unit"))
		add_meaning(meaning, &use);
	each_option_use(use, definition)
		add_meaning(meaning, &use);
	json_object_del(meaning, "no-healthcheck");
	if (!json_object_get(meaning, "health-action"))
		json_object_set_new(meaning, "health-action", json_string("restart"));
	each_run_option(option) {
		const bool image_decides = json_object_get(meaning, "health-from-image") &&
					   !strncmp(option->name, "health-", strlen("health-"));

		if (option->preset && !image_decides && !json_object_get(meaning, option->name))
			json_object_set_new(meaning, option->name, json_integer(option->preset));
	}
	return meaning;
}

bool options_mean_the_same(const json_t *a, const json_t *b)
{
	json_auto_t *of_a = meaning_of(a), *of_b = meaning_of(b);

	return json_equal(of_a, of_b);
}
