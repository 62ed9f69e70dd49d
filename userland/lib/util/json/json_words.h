/* SPDX-License-Identifier: GPL-2.0 */
/* Converts between a JSON array of strings and a list in one string. */
#ifndef SSI_JSON_WORDS_H
#define SSI_JSON_WORDS_H

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

/* Splits at commas. A word that is not UTF-8 becomes null. Returns NULL for NULL. */
static inline json_t *json_words_split(const char *text)
{
	json_t *words = text ? json_array() : nullptr;

	for (const char *end; text; text = *end ? end + 1 : nullptr) {
		end = text + strcspn(text, ",");
		json_array_append_new(words, json_stringn(text, (size_t)(end - text)) ?: json_null());
	}
	return words;
}

/* Joins with commas, and returns `none` for an empty array. The caller frees the result. */
static inline char *json_words_join(const json_t *words, const char *none)
{
	char *text = nullptr;
	size_t size;
	FILE *f = must(open_memstream(&text, &size));

	for (size_t i = 0; i < json_array_size(words); i++)
		fprintf(f, "%s%s", i ? "," : "", json_string_value(json_array_get(words, i)) ?: "");
	if (!json_array_size(words))
		fputs(none, f);
	fclose(f);
	return text;
}

#endif
