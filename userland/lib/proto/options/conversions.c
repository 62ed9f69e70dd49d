// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/options/conversions.h"

#include <string.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/array.h"

/* ---- Step 1: releases up to 0.6 stored the options as they were typed ---- */

/* The names that those releases let a user cut anywhere after the bar. The list never changes. */
/* clang-format off */
static const char *const abbreviations[] = {
	"na|me", "us|er", "en|v", "env-|file", "wo|rkdir", "de|tach", "ip|c", "cal|ls", "da|ta", "vo|lume",
	"ex|clusive", "shad|ow", "shadow-|max-age", "list|en", "hom|e", "hos|tname", "so|urce",
	"l|ocal-tcp", "memory-|max", "memory-h|igh", "sw|ap-max", "cpu-|max", "cpu-w|eight", "t|asks-max",
	"ul|imit", "g|roups", "cap|abilities", "no-|new-privileges", "um|ask", "ni|ce", "o|om-score-adj",
	"ty|pe", "pi|d-file", "di|rectory", "r|untime-directory", "rep|laces", "pr|e", "po|st", "re|load",
	"reload-|signal", "sto|p", "stop-|signal", "ki|ll-mode", "post-|stop", "star|t-timeout",
	"stop-t|imeout", "im|age", "mou|nt", "ent|rypoint", "in|it", "health-fr|om-image", "pu|ll",
	"ap|art", "mov|e", "ch|eckpoint", "j|ob", "sh|are", "we|ight", "af|finity", "health-i|nterval",
	"health-t|imeout", "health-fa|ilures",
	nullptr,
};
/* clang-format on */

/* Returns a new word with the full name, or NULL if `use` is no abbreviation. */
static json_t *expanded_word(const struct option_use *use, const char *word)
{
	const size_t len = strlen(use->name);

	for (const char *const *entry = abbreviations; *entry; entry++) {
		const size_t least = strcspn(*entry, "|");
		const char *rest = *entry + least + 1;

		if (len >= least && !strncmp(use->name, *entry, least) &&
		    !strncmp(use->name + least, rest, len - least))
			return json_sprintf("--%.*s%s%s", (int)least, *entry, rest,
					    word + strlen("--") + len);
	}
	return nullptr;
}

static void expand_abbreviations(json_t *definition)
{
	json_t *words = json_object_get(definition, "options");

	each_option_use(use, definition) {
		json_t *word = use.kind == WORD_UNKNOWN
				       ? expanded_word(&use, json_string_value(json_array_get(words, use.at)))
				       : nullptr;

		if (!word)
			continue;
		json_array_set_new(words, use.at, word);
		use = option_read_stored(definition,
					 use.at); /* only now is it known whether a value follows */
	}
}

/* ---- Step 2: releases 0.4 to 0.6 stored the values of `netctl rules` beside the definition ---- */

static void fold_overrides(json_t *definition)
{
	json_t *words = json_object_get(definition, "options"), *value;
	const char *name;

	json_object_foreach(json_object_get(definition, DEFINITION_OVERRIDES), name, value)
	{
		option_remove(definition, name);
		if (!json_string_length(value)) /* the override has removed the rule */
			continue;
		json_array_append_new(words, json_sprintf("--%s", name));
		json_array_append(words, value);
	}
	json_object_del(definition, DEFINITION_OVERRIDES);
}

/* ---- The steps ---- */

/* A step sees the result of those before it, so a new one goes at the end. */
static void (*const steps[])(json_t *definition) = {
	[1] = expand_abbreviations,
	[2] = fold_overrides,
};

void definition_convert(json_t *definition)
{
	for (size_t step = 1; step < ARRAY_SIZE(steps); step++)
		steps[step](definition);
}
