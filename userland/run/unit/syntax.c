// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/syntax.h"

#include <ctype.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

#define NAME_LETTERS  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789"
#define PLAIN_LETTERS NAME_LETTERS "/.,:=+@%-"

static size_t name_length(const char *text)
{
	return isdigit((unsigned char)*text) ? 0 : strspn(text, NAME_LETTERS);
}

const char *syntax_split_variable(const char *word)
{
	return *word == '$' && word[1] && !word[1 + name_length(word + 1)] ? word + 1 : nullptr;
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
	char *text = nullptr;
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
