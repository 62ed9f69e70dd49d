// SPDX-License-Identifier: GPL-2.0
/* Shell-like splitting and quoting of the lines that `netctl apply` reads and `netctl export` prints. */
#include "userland/tools/words.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS " \t\r\n"
#define PLAIN  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:/,@%+="

/*
 * Copy one word from *from to `to`, removing its quotes. Returns false for an unterminated quote or a shell
 * metacharacter.
 */
static bool take_word(char **from, char *to, const char **why)
{
	char quote = '\0', c;

	for (; (c = **from) && (quote || !strchr(BLANKS, c)); ++*from) {
		if (c == quote) {
			quote = '\0';
		} else if (!quote && (c == '"' || c == '\'')) {
			quote = c;
		} else if (c == '\\' && quote != '\'' && (*from)[1] == '\n') {
			++*from;
		} else if (c == '\\' && quote != '\'' && (*from)[1]) {
			*to++ = *++*from;
		} else if (!quote && strchr("$`;&|<>()", c)) {
			*why = "shell syntax is not supported; quote special characters";
			return false;
		} else {
			*to++ = c;
		}
	}
	*why = "a closing quote is missing";
	*from += c != '\0';
	*to = '\0';
	return !quote;
}

int words_split(char *line, const char *words[WORDS_MAX], const char **why)
{
	int n = 0;

	for (;;) {
		line += strspn(line, BLANKS);
		if (!strncmp(line, "\\\n", 2)) {
			line += 2;
			continue;
		}
		if (!*line || *line == '#')
			return n;
		if (n == WORDS_MAX) {
			*why = "too many words";
			return -1;
		}
		words[n++] = line;
		if (!take_word(&line, line, why))
			return -1;
	}
}

char *words_next_line(char **rest)
{
	char *line = *rest, *at, quote = '\0';

	for (at = line; at && *at && (quote || *at != '\n'); at++) {
		if (*at == quote)
			quote = '\0';
		else if (*at == '\\' && quote != '\'' && at[1])
			at++;
		else if (!quote && (*at == '"' || *at == '\''))
			quote = *at;
		else if (!quote && *at == '#' && (at == line || strchr(BLANKS, at[-1])))
			at += strcspn(at, "\n") - 1;
	}
	*rest = at && *at ? at + 1 : NULL;
	if (at)
		*at = '\0';
	return line;
}

char *words_quote(const char *word)
{
	char *text = NULL;
	size_t size;
	FILE *f;

	if (*word && !word[strspn(word, PLAIN)])
		return strdup(word);
	f = open_memstream(&text, &size);
	if (!f)
		return NULL;
	fputc('\'', f);
	for (; *word; word++)
		if (*word == '\'')
			fputs("'\\''", f);
		else
			fputc(*word, f);
	fputc('\'', f);
	fclose(f);
	return text;
}
