// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/syntax.h"

#include <ctype.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

#define NAME_LETTERS  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789"
#define PLAIN_LETTERS NAME_LETTERS "/.,:=+@%-"
#define BLANKS	      " \t\r"

/* ---- Assignments ---- */

/* Copies the text up to the closing quote, and returns the position after it. */
static const char *copy_quoted(const char *at, char quote, char **to)
{
	for (; *at && *at != quote; at++) {
		if (quote == '"' && *at == '\\' && at[1] && strchr("\"\\`$\n", at[1]) && *++at == '\n')
			continue;
		*(*to)++ = *at;
	}
	return at + (*at != '\0');
}

/* Quotes count only before the first other character. Returns the end of the value. */
static const char *copy_value(const char *at, char *to)
{
	char *end;

	while (at += strspn(at, BLANKS), *at == '"' || *at == '\'')
		at = copy_quoted(at + 1, *at, &to);
	for (end = to; *at && *at != '\n'; at++) {
		bool escaped = *at == '\\' && at[1];

		if (escaped && *++at == '\n')
			continue;
		*to++ = *at;
		if (escaped || !strchr(BLANKS, *at))
			end = to;
	}
	*end = '\0';
	return at;
}

void syntax_read_assignments(FILE *file, json_t *into)
{
	_free_ char *text = NULL, *value = NULL;
	bool skip = false;
	size_t size = 0;

	if (getdelim(&text, &size, '\0', file) <= 0)
		return;
	value = must(malloc(size));
	for (const char *at = text; *(at += strspn(at, BLANKS "\n")); at += strcspn(at, "\n")) {
		const char *key = at;
		size_t len = strspn(key, NAME_LETTERS "-");

		if (*at == '[')
			skip = !strncmp(at, "[Install]", strlen("[Install]"));
		at += len + strspn(key + len, BLANKS);
		if (!len || *at != '=')
			continue;
		at = copy_value(at + 1, value);
		if (!skip)
			json_object_setn_new(into, key, len, json_string(value) ?: json_null());
	}
}

/* ---- Command lines ---- */

static size_t name_length(const char *text)
{
	return isdigit((unsigned char)*text) ? 0 : strspn(text, NAME_LETTERS);
}

const char *syntax_split_variable(const char *word)
{
	return *word == '$' && word[1] && !word[1 + name_length(word + 1)] ? word + 1 : NULL;
}

static void put_quoted(FILE *out, const char *word, bool expand)
{
	fputc('\'', out);
	for (; *word; word++) {
		size_t len = expand && word[0] == '$' && word[1] == '{' ? name_length(word + 2) : 0;

		if (len && word[2 + len] == '}') {
			fprintf(out, "'\"%.*s\"'", (int)len + 3, word);
			word += len + 2;
		} else if (*word == '\'') {
			fputs("'\\''", out);
		} else {
			fputc(*word, out);
			word += expand && word[0] == '$' && word[1] == '$';
		}
	}
	fputc('\'', out);
}

char *syntax_shell_command(json_t *words, bool expand)
{
	char *text = NULL;
	size_t size;
	FILE *out = must(open_memstream(&text, &size));

	for (size_t i = 0; i < json_array_size(words); i++) {
		const char *word = json_string_value(json_array_get(words, i)) ?: "";

		fputs(i ? " " : "", out);
		if ((*word && !word[strspn(word, PLAIN_LETTERS)]) || (expand && syntax_split_variable(word)))
			fputs(word, out);
		else
			put_quoted(out, word, expand);
	}
	fclose(out);
	return must(text);
}
